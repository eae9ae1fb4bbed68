package e2e

import (
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const (
	heldOnBackend = "-UNAVAILABLE redlock-proxy: this lock also exists on the data backend"

	reentrantLock = `if redis.call('exists', KEYS[1]) == 1 and redis.call('hexists', KEYS[1], ARGV[1]) == 0 then return 0 end
redis.call('hincrby', KEYS[1], ARGV[1], 1) return redis.call('pexpire', KEYS[1], ARGV[2])`
	reentrantUnlock = `if redis.call('hexists', KEYS[1], ARGV[1]) == 0 then return 0 end
if redis.call('hincrby', KEYS[1], ARGV[1], -1) == 0 then redis.call('del', KEYS[1]) end return 1`
	acquireOrRenew = `local holder = redis.call('get', KEYS[1])
if holder == ARGV[1] then return redis.call('pexpire', KEYS[1], 60000) end
if holder then return 0 end
redis.call('set', KEYS[1], ARGV[1], 'PX', 60000) return 1`
)

// startUsedMasters returns masters that have served a proxy without a data backend.
func startUsedMasters(t *testing.T) masters {
	t.Helper()
	m := startMasters(t, 3)
	startProxy(t, m).Kill()
	return m
}

func awaitScanned(t *testing.T, p *harness.Proxy) {
	t.Helper()
	awaitReplyParts(t, p, "REDLOCK STATUS", "their acquires are refused.")
}

func TestNewQuorumLeavesHeldLocksOnTheBackend(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	direct := dial(t, backend.Addr())
	expect(t, direct, "+OK", "SELECT", "3")
	expect(t, direct, "+OK", acquire("lock:held", "direct", lockTTL)...)
	first, second := startWithPatterns(t, m, backend, "lock:*"), startWithPatterns(t, m, backend, "lock:*")
	a, b := dial(t, first.Addr), dial(t, second.Addr)
	for _, c := range []*harness.Conn{a, b} {
		expect(t, c, "+OK", "SELECT", "3")
		expect(t, c, "$-1", acquire("lock:held", "rival", lockTTL)...)
	}
	expect(t, a, "+OK", acquire("lock:new", "proxied", lockTTL)...)
	expect(t, direct, "$-1", acquire("lock:new", "direct", lockTTL)...)
	says(t, first, "locks start on the data backend", "REDLOCK MOVE MASTERS")
	awaitReplyParts(t, second, "REDLOCK STATUS", "Every lock is on the data backend", "Run REDLOCK MOVE MASTERS")
	if log := first.Log() + second.Log(); strings.Contains(log, "Repeat REDLOCK MOVE") || strings.Contains(log, "cannot complete") {
		t.Errorf("the first start asks for a command that it does not need: %s", log)
	}

	noError(t, direct.Close())
	awaitReplyParts(t, second, "REDLOCK MOVE MASTERS", "Locks are on the masters")
	expect(t, b, "$-1", acquire("lock:held", "rival", lockTTL)...)
	expect(t, b, ":1", release("lock:held", "direct")...)
	expect(t, b, "+OK", acquire("lock:held", "rival", lockTTL)...)
}

func TestAnyProxyCompletesTheFirstMoveOfANewQuorum(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	do(t, backend.Addr(), acquire("lock:held", "direct", lockTTL)...)
	founder := startUnreadyProxy(t, m.addrs(), "--data", backend.Addr(), "--lock-keys", "lock:*")
	waitRecords(t, m, `"phase":`)
	founder.Kill()
	awaitReplyParts(t, startWithPatterns(t, m, backend, "lock:*"), "REDLOCK STATUS", "Every lock is on the data backend")
}

func TestNewQuorumStartsOnTheMastersUnlessItFindsALock(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*testing.T, *harness.Redis){
		"a cache without locks": func(t *testing.T, r *harness.Redis) {
			do(t, r.Addr(), "EVAL", "for i = 1, 5000 do redis.call('set', 'cache:' .. i, i) end", "0")
		},
		"an excluded key": func(t *testing.T, r *harness.Redis) { do(t, r.Addr(), "SET", "lock:cached", "v") },
		"SCAN is denied": func(t *testing.T, r *harness.Redis) {
			do(t, r.Addr(), "SET", "lock:unseen", "v")
			do(t, r.Addr(), "ACL", "SETUSER", "default", "-scan")
		},
		"the backend is down": func(_ *testing.T, r *harness.Redis) { r.Kill() },
		"the backend hangs":   func(_ *testing.T, r *harness.Redis) { r.Freeze() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			backend := startBackend(t)
			prepare(t, backend)
			p := startWithPatterns(t, startMasters(t, 3), backend, "lock:*", "--data-keys", "lock:cached")
			expect(t, dial(t, p.Addr), "+OK", acquire("lock:a", "token", lockTTL)...)
			if info := do(t, p.Addr, "INFO", "redlock"); !strings.Contains(info, "phase:masters") {
				t.Errorf("want the locks on the masters: %s", info)
			}
		})
	}
}

func TestLockOnAnAddedBackendIsNotGranted(t *testing.T) {
	t.Parallel()
	m, backend := startUsedMasters(t), startBackend(t)
	direct := dial(t, backend.Addr())
	expect(t, direct, "+OK", acquire("lock:held", "direct", lockTTL)...)
	expect(t, direct, "+OK", "SET", "lock:stale", "without a TTL")
	proxies := []*harness.Proxy{startWithPatterns(t, m, backend, "lock:*"), startWithPatterns(t, m, backend, "lock:*")}
	for _, p := range proxies {
		awaitScanned(t, p)
		c := dial(t, p.Addr)
		for _, args := range [][]string{
			acquire("lock:held", "rival", lockTTL),
			acquire("lock:stale", "rival", lockTTL),
			{"SETNX", "lock:held", "rival"},
			{"GETSET", "lock:held", "rival"},
			{"INCR", "lock:held"},
			{"REDLOCK", "LOCK", "lock:held", "rival", lockTTL},
			{"EVAL", reentrantLock, "1", "lock:held", "rival", lockTTL},
			{"EVAL", acquireOrRenew, "1", "lock:held", "rival"},
			{"EVAL", "return redis.call('set', 'lock:' .. ARGV[1], 'rival', 'NX', 'PX', 60000)", "0", "held"},
		} {
			expectPart(t, on(t, c, args...), heldOnBackend)
		}
		expect(t, c, "+OK", "MULTI")
		expectPart(t, on(t, c, "SETNX", "lock:held", "rival"), heldOnBackend)
		expectPart(t, on(t, c, "EXEC"), "-EXECABORT")
		expect(t, c, ":0", "EXISTS", "lock:held", "lock:stale")
		expect(t, c, ":0", release("lock:held", "rival")...)
		expect(t, c, ":0", "EVAL", reentrantUnlock, "1", "lock:held", "rival")

		expect(t, c, "+OK", acquire("lock:"+p.Addr, "token", lockTTL)...)
		expect(t, c, "+OK", "SELECT", "1")
		expect(t, c, "+OK", acquire("lock:held", "another database", lockTTL)...)
		expect(t, c, ":1", "DEL", "lock:held")
	}

	expect(t, direct, ":1", release("lock:held", "direct")...)
	awaitReplyAt(t, "+OK", proxies[0].Addr, acquire("lock:held", "rival", lockTTL)...)
	expect(t, direct, ":1", "DEL", "lock:stale")
	awaitReplyAt(t, "+OK", proxies[1].Addr, acquire("lock:stale", "rival", lockTTL)...)
}

func TestFirstAcquireAfterAStartMeetsTheBackendsLock(t *testing.T) {
	tier.Set(t, tier.Timing) // a starting proxy waits for its scan only briefly
	m, backend := startUsedMasters(t), startBackend(t)
	do(t, backend.Addr(), "EVAL", "for i = 1, 100000 do redis.call('set', 'cache:' .. i, i) end", "0")
	do(t, backend.Addr(), acquire("lock:held", "direct", lockTTL)...)
	for range 10 {
		p := startUnreadyProxy(t, m.addrs(), "--data", backend.Addr(), "--lock-keys", "lock:*")
		expectPart(t, do(t, p.Addr, acquire("lock:held", "rival", lockTTL)...), heldOnBackend)
		expect(t, dial(t, p.Addr), "+OK", acquire("lock:"+p.Addr, "token", lockTTL)...)
		p.Kill()
	}
}

func TestHoldersKeepLocksThatAlsoExistOnTheBackend(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	before := dial(t, startProxy(t, m).Addr)
	expect(t, before, "+OK", acquire("lock:string", "holder", lockTTL)...)
	expect(t, before, ":1", "EVAL", reentrantLock, "1", "lock:hash", "holder", lockTTL)
	expect(t, before, ":1", "INCR", "lock:counter")
	do(t, backend.Addr(), "MSET", "lock:string", "stale", "lock:hash", "stale", "lock:counter", "7")
	p := startWithPatterns(t, m, backend, "lock:*")
	awaitScanned(t, p)

	c := dial(t, p.Addr)
	expect(t, c, ":1", extend("lock:string", "holder", lockTTL)...)
	expect(t, c, ":1", "EVAL", acquireOrRenew, "1", "lock:string", "holder")
	expect(t, c, ":1", release("lock:string", "holder")...)
	expect(t, c, ":2", "INCR", "lock:counter")
	expect(t, c, ":1", "DEL", "lock:counter")
	expect(t, c, ":1", "EVAL", reentrantLock, "1", "lock:hash", "holder", lockTTL)
	expect(t, c, ":0", "EVAL", reentrantLock, "1", "lock:hash", "rival", lockTTL)
	expect(t, c, ":1", "EVAL", reentrantUnlock, "1", "lock:hash", "holder") // the holder has entered twice

	c.Queue("EVAL", reentrantUnlock, "1", "lock:hash", "holder")
	c.Queue("EVAL", reentrantLock, "1", "lock:hash", "rival", lockTTL)
	noError(t, c.Flush())
	for _, want := range []string{":1", heldOnBackend} {
		got, err := c.Read()
		noError(t, err)
		expectPart(t, got, want)
	}
}

func TestKnownLockEndsWithItsTTLWhileTheBackendIsDown(t *testing.T) {
	t.Parallel()
	m, backend := startUsedMasters(t), startBackend(t)
	do(t, backend.Addr(), acquire("lock:short", "direct", "3000")...)
	do(t, backend.Addr(), acquire("lock:long", "direct", "600000")...)
	p := startWithPatterns(t, m, backend, "lock:*")
	awaitScanned(t, p)
	backend.Kill()
	awaitReplyAt(t, "+OK", p.Addr, acquire("lock:short", "rival", lockTTL)...)
	expectPart(t, do(t, p.Addr, acquire("lock:long", "rival", lockTTL)...), heldOnBackend)
}

// startReloadableBackend returns a backend for beginLoading, with the lock lock:held.
func startReloadableBackend(t *testing.T) *harness.Redis {
	t.Helper()
	backend := startRedis(t, "--enable-debug-command", "yes", "--loading-process-events-interval-bytes", "1024",
		"--key-load-delay", "100000", "--rdbcompression", "no")
	do(t, backend.Addr(), "EVAL", "for i = 1, 1000 do redis.call('set', 'cache:' .. i, string.rep('v', 2000)) end", "0")
	do(t, backend.Addr(), acquire("lock:held", "direct", "600000")...)
	return backend
}

// beginLoading makes a backend load its data for 100 s, unless its key-load-delay is removed.
func beginLoading(t *testing.T, backend *harness.Redis) {
	t.Helper()
	sendNow(t, backend.Addr(), "DEBUG", "RELOAD")
	awaitReplyAt(t, "-LOADING", backend.Addr(), "GET", "x")
}

func TestKnownLockOutlastsErrorRepliesOfTheBackend(t *testing.T) {
	t.Parallel()
	for name, provoke := range map[string]func(*testing.T, *harness.Redis){
		"LOADING": beginLoading,
		"NOPERM":  func(t *testing.T, r *harness.Redis) { do(t, r.Addr(), "ACL", "SETUSER", "default", "-pttl") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, backend := startUsedMasters(t), startReloadableBackend(t)
			p := startWithPatterns(t, m, backend, "lock:*")
			awaitScanned(t, p)
			provoke(t, backend)
			eventually(t, soon, func() error {
				if got := do(t, p.Addr, acquire("lock:held", "rival", lockTTL)...); !strings.HasPrefix(got, heldOnBackend) {
					t.Fatalf("a rival got %s", got)
				}
				stats := do(t, backend.Addr(), "INFO", "commandstats")
				return errorUnless(matches(`cmdstat_pttl:[^\\]*rejected_calls=([3-9]|\d\d)`, stats), "too few checks have failed: "+stats)
			})
		})
	}
}

func TestBackendIsScannedSoonAfterItHasLoaded(t *testing.T) {
	t.Parallel()
	m, backend := startUsedMasters(t), startReloadableBackend(t)
	beginLoading(t, backend)
	p := startWithPatterns(t, m, backend, "lock:*")
	says(t, p, "cannot scan the data backend", "LOADING")
	do(t, backend.Addr(), "CONFIG", "SET", "key-load-delay", "0")
	awaitScanned(t, p)
	expectPart(t, do(t, p.Addr, acquire("lock:held", "rival", lockTTL)...), heldOnBackend)
}

func TestScanPassesOverLocksThatItMayNotRead(t *testing.T) {
	t.Parallel()
	m, backend := startUsedMasters(t), startBackend(t)
	do(t, backend.Addr(), "EVAL", "for i = 1, 5000 do redis.call('set', 'lock:neighbor:' .. i, i) end", "0")
	do(t, backend.Addr(), acquire("lock:own:held", "direct", lockTTL)...)
	do(t, backend.Addr(), "ACL", "SETUSER", "default", "resetkeys", "~lock:own:*")
	p := startWithPatterns(t, m, backend, "lock:*")
	awaitScanned(t, p)
	expectPart(t, do(t, p.Addr, acquire("lock:own:held", "rival", lockTTL)...), heldOnBackend)
	expect(t, dial(t, p.Addr), "+OK", acquire("lock:neighbor:1", "token", lockTTL)...) // its end could not be seen
}
