package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

func startWithPatterns(t *testing.T, m masters, backend *harness.Redis, patterns string, flags ...string) *harness.Proxy {
	t.Helper()
	return startProxy(t, m, append([]string{"--data", backend.Addr(), "--lock-keys", patterns}, flags...)...)
}

// awaitHazard waits until the headline, the log and a metric report a problem, or until the
// headline and the metric no longer do.
func awaitHazard(t *testing.T, p *harness.Proxy, metric, problem string, present bool) {
	t.Helper()
	eventually(t, soon, func() error {
		value, err := p.Metric("redlock_proxy_" + metric)
		status := do(t, p.Addr, "REDLOCK", "STATUS")
		shown := strings.Contains(status, problem) && strings.Contains(status, "Run REDLOCK MOVE DATA") && !strings.Contains(status, "Nothing to do")
		if err != nil || (value == 1) != present || shown != present || present && !strings.Contains(p.Log(), problem) {
			return fmt.Errorf("want %q: %v; %s is %v (%v); status: %s", problem, present, metric, value, err, status)
		}
		return nil
	})
}

func wantMoveRefused(t *testing.T, p *harness.Proxy, to, reason string) {
	t.Helper()
	if reply := do(t, p.Addr, "REDLOCK", "MOVE", to); !strings.HasPrefix(reply, "-ERR") || !strings.Contains(reply, reason) {
		t.Fatalf("REDLOCK MOVE %s: got %s, want an error with %q", to, reply, reason)
	}
}

func TestMoveRefusesWhileProxiesHaveDifferentBackends(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	p := startWithPatterns(t, m, startBackend(t), "a:*")
	eventually(t, soon, func() error { return moved(t, p.Addr, "DATA") })
	other := startWithPatterns(t, m, startBackend(t), "b:*")
	expect(t, dial(t, other.Addr), "+OK", acquire("b:1", "first", lockTTL)...)
	for _, at := range []*harness.Proxy{other, p} {
		wantMoveRefused(t, at, "MASTERS", "different data backend")
	}
	if !other.FreezeIdle() {
		t.Fatal("the proxy is never idle")
	}
	wantMoveRefused(t, p, "MASTERS", "different data backend")
	other.Thaw()
	expect(t, dial(t, other.Addr), "$-1", acquire("b:1", "second", lockTTL)...)
	other.Kill()
	eventually(t, soon, func() error { return moved(t, p.Addr, "MASTERS") })
}

func TestMoveCarriesTheLocksOfEveryApplication(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	a, b := startWithPatterns(t, m, backend, "a:*", "--application", "shop: ü"), startWithPatterns(t, m, backend, "b:*", "--application", "shop")
	eventually(t, soon, func() error { return moved(t, b.Addr, "DATA") })
	expect(t, dial(t, b.Addr), "+OK", acquire("b:1", "first", lockTTL)...)
	noError(t, moved(t, a.Addr, "MASTERS"))
	expectPart(t, do(t, backend.Addr(), "EXISTS", "b:1"), ":0")
	expect(t, dial(t, b.Addr), "$-1", acquire("b:1", "second", lockTTL)...)
	expect(t, dial(t, b.Addr), ":1", release("b:1", "first")...)
	if log := a.Log() + b.Log(); strings.Contains(log, "two holders") {
		t.Errorf("applications that differ on purpose are reported: %s", log)
	}
}

func TestMoveCarriesTheLocksOfAnApplicationThatStartsDuringItsChecks(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	relays, addrs := relayed(t, masters{backend})
	shop := startProxy(t, m, "--data", addrs[0], "--lock-keys", "lock:*", "--application", "shop")
	eventually(t, soon, func() error { return moved(t, shop.Addr, "DATA") })
	relays[0].Delay(100 * time.Millisecond) // the checks take dozens of round trips
	reply := sendNow(t, shop.Addr, "REDLOCK", "MOVE", "MASTERS")
	awaitReplyParts(t, shop, "REDLOCK STATUS", "REDLOCK MOVE is running")
	blog := dial(t, startWithPatterns(t, m, backend, "job:*", "--application", "blog").Addr)
	expect(t, blog, "+OK", acquire("job:a", "holder", lockTTL)...)
	relays[0].Delay(0)
	expectPart(t, reply(), "Locks are on the masters")
	expect(t, blog, ":1", release("job:a", "holder")...)
}

func TestPatternsThatDifferAreReported(t *testing.T) {
	t.Parallel()
	const metric, problem = "lock_keys_differ", "has other --lock-keys"
	m, backend := startMasters(t, 3), startBackend(t)
	changed := startWithPatterns(t, m, backend, "lock:*,job:*")
	backend.Kill() // only release 0.12.0 starts with other patterns, and only if the backend cannot list the proxies
	old := startReady(t, releasedBinary(t, harness.LastRelease), m, "--data", backend.Addr(), "--lock-keys", "lock:*,a:*")
	noError(t, backend.Start())
	awaitHazard(t, old, metric, problem, true)
	awaitHazard(t, changed, metric, problem, true)
	awaitFinding(t, changed, wantedFinding{"lock_keys_differ", "unsafe", problem, "Run REDLOCK MOVE DATA"})
	eventually(t, soon, func() error { return moved(t, changed.Addr, "DATA") })
	awaitHazard(t, changed, metric, problem, false)
	wantMoveRefused(t, changed, "MASTERS", "different --lock-keys")
	old.Kill()
	startWithPatterns(t, m, backend, "job:*,lock:*")
	eventually(t, soon, func() error { return moved(t, changed.Addr, "MASTERS") })
	awaitHazard(t, changed, metric, problem, false)
}

func TestLocksOnTheBackendAreReported(t *testing.T) {
	t.Parallel()
	const metric, problem = "lock_keys_on_backend", "has keys that match --lock-keys"
	backend := startBackend(t)
	direct := dial(t, backend.Addr())
	expect(t, direct, "+OK", "SELECT", "3")
	expect(t, direct, "+OK", acquire("lock:held", "first", lockTTL)...)
	p := startWithPatterns(t, startUsedMasters(t), backend, "lock:*")
	awaitHazard(t, p, metric, problem, true)
	awaitFinding(t, p, wantedFinding{"lock_keys_on_backend", "unsafe", problem, "Run REDLOCK MOVE DATA"})
	eventually(t, soon, func() error { return moved(t, p.Addr, "DATA") })
	awaitHazard(t, p, metric, problem, false)
	expect(t, direct, ":1", release("lock:held", "first")...)
	noError(t, direct.Close())
	eventually(t, soon, func() error { return moved(t, p.Addr, "MASTERS") })
	awaitHazard(t, p, metric, problem, false)
}

// The load alternates between a proxy with the old patterns and one with the new ones.
func TestPatternsChangeUnderLoad(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	first, second := startWithPatterns(t, m, backend, "job:*"), startWithPatterns(t, m, backend, "job:*")
	held := map[string]string{"job:held": "moves back and forth", "lock:held": "becomes a lock key"}
	checkHeld := func(p *harness.Proxy) {
		t.Helper()
		for key, token := range held {
			expect(t, dial(t, p.Addr), "$-1", acquire(key, "rival", lockTTL)...)
			expect(t, dial(t, p.Addr), ":1", extend(key, token, lockTTL)...)
		}
	}
	underLoad := func(a, b *harness.Proxy, step func()) {
		load := contend(4, a.Addr, b.Addr)
		step()
		before := load.granted.Load()
		eventually(t, soon, func() error { return errorUnless(load.granted.Load() > before+100, "too few locks were granted") })
		load.finish(t)
	}
	underLoad(first, second, func() { eventually(t, soon, func() error { return moved(t, first.Addr, "DATA") }) })
	for key, token := range held {
		expect(t, dial(t, first.Addr), "+OK", acquire(key, token, lockTTL)...)
	}
	first.Kill()
	first = startWithPatterns(t, m, backend, "job:*,lock:*")
	underLoad(first, second, func() { checkHeld(first); checkHeld(second) })
	second.Kill()
	second = startWithPatterns(t, m, backend, "job:*,lock:*")
	underLoad(first, second, func() {
		eventually(t, soon, func() error { return moved(t, first.Addr, "MASTERS") })
		checkHeld(second)
		for key, token := range held {
			expect(t, dial(t, second.Addr), ":1", release(key, token)...)
		}
	})
	expect(t, dial(t, backend.Addr()), "[]", "KEYS", "[jl]o*")
}
