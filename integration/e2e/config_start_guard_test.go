package e2e

import (
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// awaitAnnounced waits until n proxies show their patterns on the backend.
func awaitAnnounced(t *testing.T, backend *harness.Redis, n int) {
	t.Helper()
	eventually(t, soon, func() error {
		list := do(t, backend.Addr(), "CLIENT", "LIST")
		return errorUnless(strings.Count(list, " name=redlock-proxy:") == n, list)
	})
}

// wantStartRefused starts a proxy of the application "shop", unless the flags name another, and returns its output.
func wantStartRefused(t *testing.T, m masters, backend *harness.Redis, flags ...string) string {
	t.Helper()
	code, out := runProxy(t, nil, append([]string{
		"--listen", "127.0.0.1:0", "--masters", strings.Join(m.addrs(), ","), "--data", backend.Addr(), "--application", "shop",
	}, flags...)...)
	if code != 1 || !strings.Contains(out, "not starting") || !strings.Contains(out, "REDLOCK MOVE DATA") {
		t.Fatalf("%q: got exit code %d, want a refusal: %s", flags, code, out)
	}
	return out
}

func TestRolloutWithOtherPatternsStops(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startRedis(t)
	old := startWithPatterns(t, m, backend, "lock:*,a:*", "--application", "shop")
	awaitAnnounced(t, backend, 1)
	wantStartRefused(t, m, backend, "--lock-keys", "lock:*,job:*")
	wantStartRefused(t, m, backend, "--lock-keys", "lock:*,a:*", "--data-keys", "lock:b")
	wantStartRefused(t, m, backend)
	startWithPatterns(t, m, backend, "a:*,lock:*", "--application", "shop", "--try-lock-keys", "job:*")
	startWithPatterns(t, m, backend, "blog:*", "--application", "blog")

	eventually(t, soon, func() error { return moved(t, old.Addr, "DATA") })
	changed := startWithPatterns(t, m, backend, "lock:*,job:*", "--application", "shop")
	expect(t, dial(t, old.Addr), "+OK", acquire("job:1", "first", lockTTL)...)
	expect(t, dial(t, changed.Addr), "$-1", acquire("job:1", "second", lockTTL)...)
	if log := old.Log(); strings.Contains(log, "two holders") {
		t.Errorf("a safe rollout is reported: %s", log)
	}
}

func TestUnnamedRolloutWithOtherPatternsStops(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startRedis(t)
	old := startWithPatterns(t, m, backend, "lock:*")
	awaitAnnounced(t, backend, 1)
	wantStartRefused(t, m, backend, "--application=", "--lock-keys", "job:*")
	startWithPatterns(t, m, backend, "lock:*")
	eventually(t, soon, func() error { return moved(t, old.Addr, "DATA") })
	startWithPatterns(t, m, backend, "lock:*,job:*")
}

func TestStartingProxyIsNotAnnounced(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startRedis(t, "--slowlog-log-slower-than", "0", "--slowlog-max-len", "10000")
	expect(t, dial(t, backend.Addr()), "+OK", "CLIENT", "SETNAME", "redlock-proxy:redlock:shop:other")
	expect(t, dial(t, backend.Addr()), "+OK", "SLOWLOG", "RESET")
	m[0].Kill()
	m[1].Kill()
	if out := wantStartRefused(t, m, backend, "--lock-keys", "lock:*"); !strings.Contains(out, "No majority of the masters says") {
		t.Errorf("the unknown phase is not mentioned: %s", out)
	}
	if sent := do(t, backend.Addr(), "SLOWLOG", "GET", "10000"); !strings.Contains(sent, "LIST") || strings.Contains(sent, "redlock-proxy:redlock:") {
		t.Errorf("want CLIENT LIST and no announcement: %s", sent)
	}
}

func TestOnlyMatchingProxyStartsIfTheBackendCannotTell(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startRedis(t)
	startUnlisted := func() {
		wantStartRefused(t, m, backend, "--lock-keys", "job:*")
		p := startWithPatterns(t, m, backend, "lock:*", "--application", "shop")
		if !strings.Contains(p.Log(), "starting without comparing") {
			t.Errorf("no warning: %s", p.Log())
		}
		p.Kill()
	}
	startWithPatterns(t, m, backend, "lock:*", "--application", "shop")
	awaitAnnounced(t, backend, 1)
	other := dial(t, backend.Addr())
	expect(t, other, "+OK", "CLIENT", "SETNAME", "redlock-proxy:redlock:shop:other")
	startWithPatterns(t, m, backend, "lock:*", "--application", "shop")
	expect(t, other, "+OK", "ACL", "SETUSER", "default", "-client")
	startUnlisted()
	backend.Kill()
	startUnlisted()
}

func TestUnnamedProxyWithOtherPatternsCausesAWarning(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startRedis(t)
	for _, p := range []*harness.Proxy{startWithPatterns(t, m, backend, "lock:*"), startWithPatterns(t, m, backend, "job:*", "--application", "shop")} {
		eventually(t, soon, func() error {
			return errorUnless(strings.Contains(p.Log(), "only one of the two has --application"), "no warning")
		})
	}
}

func TestEveryBackendConnectionHasAName(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	for _, backend := range []*harness.Redis{startRedis(t), startRedis(t, "--rename-command", "HELLO", "")} {
		p, admin := startWithPatterns(t, m, backend, "lock:*"), dial(t, backend.Addr())
		expect(t, admin, "+OK", "CLIENT", "SETNAME", "admin")
		expect(t, dial(t, p.Addr), "+OK", "SET", "shared", "v")
		on(t, dial(t, p.Addr), "SUBSCRIBE", "news")
		dedicated := dial(t, p.Addr)
		expect(t, dedicated, "+OK", "WATCH", "page")
		expect(t, dedicated, "+RESET", "RESET")
		expect(t, dedicated, "+OK", "WATCH", "page")
		eventually(t, soon, func() error {
			list := on(t, admin, "CLIENT", "LIST")
			return errorUnless(!strings.Contains(list, " name= ") && strings.Count(list, " name=redlock-proxy-data ") >= 4 &&
				strings.Count(list, " name=redlock-proxy:") == 1, list)
		})
	}
}
