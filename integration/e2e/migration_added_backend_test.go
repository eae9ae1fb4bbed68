package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

const backendUnasked = "the data backend may hold this lock, and does not answer"

// startUnscannedSite replaces a cleared backend by a distant one with the lock lock:held. Its scan takes minutes.
func startUnscannedSite(t *testing.T) (p *harness.Proxy, backend *harness.Redis, link *harness.Relay) {
	t.Helper()
	m, backend := startMasters(t, 3), startBackend(t, "--databases", "2")
	startWithPatterns(t, m, startBackend(t), oldPatterns).Kill()
	do(t, backend.Addr(), "EVAL", "for i = 1, 200000 do redis.call('set', 'cache:' .. i, i) end", "0")
	direct := dial(t, backend.Addr())
	expect(t, direct, "+OK", "SELECT", "1") // the scan comes here last
	expect(t, direct, "+OK", acquire("lock:held", "direct", lockTTL)...)
	relays, addrs := relayed(t, masters{backend})
	relays[0].Delay(20 * time.Millisecond)
	return startProxy(t, m, "--data", addrs[0], "--lock-keys", oldPatterns), backend, relays[0]
}

func TestAcquiresAskABackendThatIsNotScannedYet(t *testing.T) {
	t.Parallel()
	p, backend, link := startUnscannedSite(t)
	c := dial(t, p.Addr)
	expect(t, c, "+OK", acquire("lock:held", "in another database", lockTTL)...)
	expect(t, c, "+OK", "SELECT", "1")
	expect(t, c, "+OK", acquire("lock:mine", "me", lockTTL)...)
	expect(t, c, ":1", "EVAL", reentrantLock, "1", "lock:hash", "me", lockTTL)
	for _, args := range [][]string{
		acquire("lock:held", "rival", lockTTL), {"REDLOCK", "LOCK", "lock:held", "rival", lockTTL}, {"RENAMENX", "lock:mine", "lock:held"},
		{"EVAL", reentrantLock, "1", "lock:held", "rival", lockTTL},
		{"EVAL", "return redis.call('exists', KEYS[1]) == 1 and redis.call('set', KEYS[2], 'rival', 'NX', 'PX', 60000)", "2", "lock:mine", "lock:held"},
		{"EVAL", "return redis.call('set', 'lock:' .. ARGV[1], 'rival', 'NX', 'PX', 60000)", "0", "held"},
	} {
		expectPart(t, on(t, c, args...), heldOnBackend)
	}

	beyond := dial(t, p.Addr)
	expect(t, beyond, "+OK", "SELECT", "2") // the backend lacks it
	expect(t, beyond, "+OK", acquire("lock:held", "me", lockTTL)...)

	// A pipeline asks once: all its questions reach the backend before the first acquire is answered.
	const pipelined = 50
	do(t, backend.Addr(), "CONFIG", "RESETSTAT")
	for i := range pipelined {
		c.Queue(acquire(fmt.Sprint("lock:", i), "me", lockTTL)...)
	}
	noError(t, c.Flush())
	for i := range pipelined {
		reply, err := c.Read()
		noError(t, err)
		expectPart(t, reply, "+OK")
		if i == 0 {
			expectPart(t, do(t, backend.Addr(), "INFO", "commandstats"), fmt.Sprintf("cmdstat_pttl:calls=%d,", pipelined))
		}
	}

	// Without an answer, only the holders go on.
	link.Lose(true)
	expectPart(t, on(t, c, acquire("lock:free", "me", lockTTL)...), backendUnasked)
	expectPart(t, on(t, c, "EVAL", reentrantLock, "1", "lock:free", "me", lockTTL), backendUnasked)
	expect(t, c, ":1", "EVAL", reentrantLock, "1", "lock:hash", "me", lockTTL)
	expect(t, c, ":1", extend("lock:mine", "me", lockTTL)...)
	expect(t, c, ":1", release("lock:mine", "me")...)
	expect(t, c, ":1", "EVAL", "return redis.call('del', KEYS[1]) + redis.call('del', KEYS[2])", "2", "lock:0", "lock:expired")
}

func TestAddedBackendThatIsDownStopsAcquiresUntilItsScan(t *testing.T) {
	t.Parallel()
	m, backend := startUsedMasters(t), startBackend(t)
	backend.Kill()
	p := startUnreadyProxy(t, m.addrs(), "--data", backend.Addr(), "--lock-keys", oldPatterns)
	awaitReplyWith(t, dial(t, p.Addr), backendUnasked, acquire("lock:a", "me", lockTTL)...)
	awaitFinding(t, p, wantedFinding{"migration", "outage", "Acquires fail until the proxy has scanned the data backend", "Restore the data backend."})
	noError(t, backend.Start())
	awaitEntry(t, m, `"`+backend.Addr()+`":"lock:%2A"`)

	backend.Kill()
	expect(t, dial(t, p.Addr), "+OK", acquire("lock:a", "me", lockTTL)...)
	p.Kill()
	expect(t, dial(t, startWithPatterns(t, m, backend, oldPatterns).Addr), "+OK", acquire("lock:b", "me", lockTTL)...)
}

func TestStaleKeyMakesNoOtherPatternNeedTheBackend(t *testing.T) {
	t.Parallel()
	m, backend := startUsedMasters(t), startBackend(t)
	do(t, backend.Addr(), "SET", "cron:stale", "1")
	p := startWithPatterns(t, m, backend, newPatterns)
	awaitScanned(t, p)
	awaitEntry(t, m, `"`+backend.Addr()+`":"lock:%2A"`)
	backend.Kill()
	c := dial(t, p.Addr)
	expect(t, c, "+OK", acquire("cron:a", "me", lockTTL)...)
	expectPart(t, on(t, c, acquire("cron:stale", "me", lockTTL)...), heldOnBackend)

	// A new proxy has not scanned the backend, but only the stale key's pattern needs that.
	restarted := startWithPatterns(t, m, backend, newPatterns)
	c = dial(t, restarted.Addr)
	expect(t, c, "+OK", acquire("lock:a", "me", lockTTL)...)
	expectPart(t, on(t, c, acquire("cron:stale", "me", lockTTL)...), backendUnasked)
	awaitReplyParts(t, restarted, "REDLOCK STATUS", "Acquires of some --lock-keys fail")
}

func TestPatternThatIsAddedDuringAnOutageStopsNoOtherLock(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	startWithPatterns(t, m, backend, oldPatterns).Kill()
	backend.Kill()
	p := startWithPatterns(t, m, backend, newPatterns)
	expect(t, dial(t, p.Addr), "+OK", acquire("lock:a", "me", lockTTL)...)
	wantPending(t, p, acquire("cron:job", "me", lockTTL)...)
	noError(t, backend.Start())
	awaitReplyAt(t, "+OK", p.Addr, acquire("cron:job", "me", lockTTL)...)
}

// Neither the clean pattern nor the proxy of the last release says anything about the new backend's other keys.
func TestNewBackendIsClearedOnlyForItsOwnCleanPatterns(t *testing.T) {
	t.Parallel()
	m, previous, backend := startMasters(t, 3), startBackend(t), startBackend(t)
	startWithPatterns(t, m, previous, newPatterns).Kill()
	startReady(t, releasedBinary(t, harness.LastRelease), m, "--data", previous.Addr(), "--lock-keys", newPatterns)
	do(t, backend.Addr(), acquire("cron:job", "direct", lockTTL)...)
	startWithPatterns(t, m, backend, newPatterns)
	awaitEntry(t, m, `"`+backend.Addr()+`":"lock:%2A"`)
	backend.Kill()
	c := dial(t, startWithPatterns(t, m, backend, newPatterns).Addr)
	expect(t, c, "+OK", acquire("lock:a", "me", lockTTL)...)
	expectPart(t, on(t, c, acquire("cron:job", "rival", lockTTL)...), backendUnasked)
}

func TestLocksBeyondTheProxysMemoryAreNotGranted(t *testing.T) {
	t.Parallel()
	const held = 200 // their names exceed the 8 MiB that a proxy remembers
	m, backend := startUsedMasters(t), startBackend(t)
	name := func(i int) string { return fmt.Sprint("lock:", i, strings.Repeat("x", 60000)) }
	direct := dial(t, backend.Addr())
	for i := range held {
		expect(t, direct, "+OK", acquire(name(i), "direct", lockTTL)...)
	}
	p := startWithPatterns(t, m, backend, oldPatterns)
	awaitScanned(t, p)
	c := dial(t, p.Addr)
	for i := range held {
		expectPart(t, on(t, c, acquire(name(i), "rival", lockTTL)...), heldOnBackend)
	}
	expect(t, c, "+OK", acquire("lock:free", "me", lockTTL)...)
}

func TestUpgradeBesideTheLastReleaseNeedsNoBackend(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	older := startReady(t, releasedBinary(t, harness.LastRelease), m, "--data", backend.Addr(), "--lock-keys", oldPatterns)
	backend.Kill()
	expect(t, dial(t, startWithPatterns(t, m, backend, oldPatterns).Addr), "+OK", acquire("lock:a", "me", lockTTL)...)
	older.Kill()
	expect(t, dial(t, startWithPatterns(t, m, backend, oldPatterns).Addr), "+OK", acquire("lock:b", "me", lockTTL)...)
}
