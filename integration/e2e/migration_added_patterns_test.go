package e2e

import (
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const (
	oldPatterns, newPatterns = "lock:*", "lock:*,cron:*"

	pendingKey      = "-UNAVAILABLE redlock-proxy: this key's pattern is being added to --lock-keys"
	patternsDiffer  = "Another proxy has different patterns."
	hasVanished     = "was killed or is cut off."
	backendHasAdded = "The data backend has such keys."
)

func wantPending(t *testing.T, p *harness.Proxy, args ...string) {
	t.Helper()
	if reply := do(t, p.Addr, args...); !strings.HasPrefix(reply, pendingKey) {
		t.Fatalf("%q: got %s, want the key to be pending", args, reply)
	}
}

// awaitObstacle waits until status gives a reason for the pending patterns, and checks that they are.
func awaitObstacle(t *testing.T, p *harness.Proxy, reason string) {
	t.Helper()
	awaitReplyParts(t, p, "REDLOCK STATUS", `match only the added --lock-keys "cron:*" fail`, reason)
	wantPending(t, p, acquire("cron:job", "rival", lockTTL)...)
}

func awaitActive(t *testing.T, p *harness.Proxy) {
	t.Helper()
	eventually(t, soon, func() error {
		reply := do(t, p.Addr, "EXISTS", "cron:unused")
		return errorUnless(reply == ":0", reply)
	})
}

func TestRollingRestartAddsAPattern(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	old := startWithPatterns(t, m, backend, oldPatterns)
	expect(t, dial(t, old.Addr), "+OK", acquire("lock:held", "holder", lockTTL)...)
	awaitAnnounced(t, backend, 1)
	first := startWithPatterns(t, m, backend, newPatterns)
	awaitFinding(t, first, wantedFinding{"lock_keys_pending", "warning", patternsDiffer, "Restart the other proxies"})
	for _, args := range [][]string{
		acquire("cron:job", "me", lockTTL), {"GET", "cron:job"}, {"INCR", "count:{cron:job}"}, {"MGET", "lock:held", "cron:job", "cache"},
		{"REDLOCK", "LOCK", "cron:job", "me", lockTTL}, {"WATCH", "cron:job"}, {"RPUSH", "redisson_lock_queue:{cron:job}", "me"},
		{"EVAL", reentrantLock, "1", "cron:job", "me", lockTTL},
		{"EVAL", "return redis.call('set', 'cron:' .. ARGV[1], 1, 'NX', 'PX', 1000)", "0", "job"},
		{"EVAL", "return redis.call('set', 'cron:' .. redis.call('get', KEYS[1]), 1, 'NX', 'PX', 1000)", "1", "lock:held"},
	} {
		wantPending(t, first, args...)
	}
	c := dial(t, first.Addr)
	expect(t, c, "$-1", acquire("lock:held", "rival", lockTTL)...)
	expect(t, c, "+OK", acquire("lock:other", "cron:token", lockTTL)...)
	expect(t, c, ":1", release("lock:other", "cron:token")...)
	expect(t, c, "+OK", "SET", "cache", "v")

	// The last old proxy has granted the new key, so its holder must be waited for.
	expect(t, dial(t, old.Addr), "+OK", acquire("cron:job", "early", lockTTL)...)
	expect(t, c, `["cron:job"]`, "KEYS", "cron:*")
	awaitObstacle(t, first, backendHasAdded)
	stopGracefully(t, old)
	awaitObstacle(t, first, backendHasAdded)
	awaitReplyParts(t, first, "REDLOCK STATUS", `match the added patterns: 1, including "cron:job"`)
	wantStartRefused(t, m, backend, "--application=", "--lock-keys", oldPatterns)
	second := startWithPatterns(t, m, backend, newPatterns)
	awaitObstacle(t, second, backendHasAdded)

	do(t, backend.Addr(), "DEL", "cron:job")
	awaitActive(t, first)
	awaitActive(t, second)
	expect(t, c, "+OK", acquire("cron:job", "me", lockTTL)...)
	expect(t, dial(t, second.Addr), "$-1", acquire("cron:job", "rival", lockTTL)...)
	expect(t, dial(t, backend.Addr()), ":1", "DBSIZE")
	expect(t, c, ":1", release("lock:held", "holder")...)
	awaitResolved(t, first, "lock_keys_pending")
	if log := old.Log() + first.Log() + second.Log(); strings.Contains(log, "two holders") {
		t.Errorf("a safe rollout is reported: %s", log)
	}
}

// startRelayedOld starts a proxy with the old patterns. The last relay leads to the backend.
func startRelayedOld(t *testing.T, m masters, backend *harness.Redis) (*harness.Proxy, []*harness.Relay) {
	t.Helper()
	relays, addrs := relayed(t, append(m[:3:3], backend))
	old := startProgram(t, binary, addrs[:3], "--data", addrs[3], "--lock-keys", oldPatterns)
	noError(t, old.WaitReady(soon))
	return old, relays
}

func cutOff(relays []*harness.Relay) {
	for _, relay := range relays {
		relay.Retarget("") // refuses connections
		relay.Cut()
	}
}

func TestAddedPatternWaitsForAnOldProxyThatIsCutOff(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	_, relays := startRelayedOld(t, m, backend)
	awaitAnnounced(t, backend, 1)
	first := startWithPatterns(t, m, backend, newPatterns)
	awaitObstacle(t, first, patternsDiffer)
	cutOff(relays)
	awaitObstacle(t, first, hasVanished)
	second := startWithPatterns(t, m, backend, newPatterns)
	first.Kill()
	awaitObstacle(t, second, hasVanished)

	third := startWithPatterns(t, m, backend, newPatterns)
	awaitReplyParts(t, third, "REDLOCK MOVE MASTERS", "Locks are on the masters")
	awaitActive(t, second)
	awaitActive(t, third)
}

func TestAddedPatternWaitsForAnOldProxyThatOnlyTheBackendLists(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	reachable := startWithPatterns(t, m, backend, oldPatterns)
	old, relays := startRelayedOld(t, m, backend)
	awaitAnnounced(t, backend, 2)
	cutOff(relays[:3])
	p := startWithPatterns(t, m, backend, newPatterns)
	stopGracefully(t, reachable)
	// The first question can precede the stop, and the third shows that a later check has ended.
	watcher := dial(t, m[0].Addr())
	expect(t, watcher, "+OK", "MONITOR")
	for asked, deadline := 0, time.Now().Add(soon); asked < 3 && time.Now().Before(deadline); {
		line, err := watcher.Read()
		if noError(t, err); strings.Contains(line, "Question") && strings.Contains(line, "Previous") {
			asked++
		}
	}
	awaitObstacle(t, p, patternsDiffer)
	old.Kill()
	awaitActive(t, p)
}

// denyClientList denies all of CLIENT if the backend, like Redis 6, cannot deny a subcommand.
func denyClientList(t *testing.T, backend *harness.Redis) {
	t.Helper()
	if do(t, backend.Addr(), "ACL", "SETUSER", "default", "-client|list") != "+OK" {
		expect(t, dial(t, backend.Addr()), "+OK", "ACL", "SETUSER", "default", "-client")
	}
}

func TestAddedPatternWaitsForAnOldProxyThatTheBackendDoesNotList(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	denyClientList(t, backend)
	old := startWithPatterns(t, m, backend, oldPatterns)
	p := startWithPatterns(t, m, backend, newPatterns)
	awaitObstacle(t, p, patternsDiffer)
	old.Signal(syscall.SIGSTOP)
	awaitObstacle(t, p, "Another proxy does not answer")
	old.Kill()
	awaitObstacle(t, p, hasVanished)
	awaitReplyParts(t, p, "REDLOCK MOVE MASTERS", "no longer wait")
	awaitActive(t, p)
}

func TestSecondAdditionDuringTheFirstNeedsNoConfirmation(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	old := startWithPatterns(t, m, backend, oldPatterns)
	awaitAnnounced(t, backend, 1)
	first := startWithPatterns(t, m, backend, newPatterns)
	second := startWithPatterns(t, m, backend, newPatterns+",job:*")
	stopGracefully(t, old)
	stopGracefully(t, first)
	awaitActive(t, second)
}

// The masters store one entry per name, so two applications need names even if their backends differ.
func TestProxyOfAnotherBackendMakesAPatternPendingUnlessItHasAnotherName(t *testing.T) {
	t.Parallel()
	m, backend, other := startMasters(t, 3), startBackend(t), startBackend(t)
	startWithPatterns(t, m, other, oldPatterns)
	awaitObstacle(t, startWithPatterns(t, m, backend, newPatterns), patternsDiffer)
	named := startWithPatterns(t, m, startBackend(t), newPatterns, "--application", "shop")
	expect(t, dial(t, named.Addr), "+OK", acquire("cron:job", "me", lockTTL)...)
}

func TestRestartBesideAProxyWithTheSamePatternsMakesNonePending(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	denyClientList(t, backend)
	twin := startWithPatterns(t, m, backend, newPatterns)
	expect(t, dial(t, twin.Addr), "+OK", acquire("cron:job", "me", lockTTL)...)
	wantUnnamedRefused(t, m, backend, "Another proxy has different patterns", "--lock-keys", oldPatterns)
	expect(t, dial(t, startWithPatterns(t, m, backend, newPatterns).Addr), ":1", release("cron:job", "me")...)
}

func TestRolloutStopsBesideAProxyThatIsPausedForLong(t *testing.T) {
	tier.Set(t, tier.Variants) // the backend's list counts a proxy as serving for 30 s
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	old := startWithPatterns(t, m, backend, oldPatterns, "--application", "shop")
	awaitAnnounced(t, backend, 1)
	old.Signal(syscall.SIGSTOP)
	longIdle := regexp.MustCompile(`name=redlock-proxy:\S+ age=\d+ idle=(3[1-9]|[4-9]\d)`)
	eventually(t, 2*time.Minute, func() error {
		return errorUnless(longIdle.MatchString(do(t, backend.Addr(), "CLIENT", "LIST")), "not idle")
	})
	if out := wantStartRefused(t, m, backend, "--lock-keys", newPatterns); !strings.Contains(out, "does not answer") {
		t.Errorf("the silent proxy is not mentioned: %s", out)
	}
}

func TestAddingAPatternCanBeRevertedOrMigrated(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	old := startWithPatterns(t, m, backend, oldPatterns)
	awaitAnnounced(t, backend, 1)
	p := startWithPatterns(t, m, backend, newPatterns)
	stopGracefully(t, startWithPatterns(t, m, backend, oldPatterns))
	expect(t, dial(t, old.Addr), ":1", "INCR", "cron:fence")
	stopGracefully(t, old)
	awaitObstacle(t, p, backendHasAdded)

	awaitReplyParts(t, p, "REDLOCK MOVE DATA", "Locks are on the backend")
	expect(t, dial(t, p.Addr), ":2", "INCR", "cron:fence")
	awaitReplyParts(t, p, "REDLOCK MOVE MASTERS", "Locks are on the masters")
	awaitActive(t, p)
	expect(t, dial(t, p.Addr), ":3", "INCR", "cron:fence")
}

// The new proxy hears of one that stops before it has learned of the new patterns.
func TestProxyThatStopsJustAfterItsStartIsNotAwaited(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	old := startWithPatterns(t, m, backend, oldPatterns)
	awaitAnnounced(t, backend, 1)
	p := startWithPatterns(t, m, backend, newPatterns)
	p.Signal(syscall.SIGSTOP)
	stopGracefully(t, startWithPatterns(t, m, backend, oldPatterns))
	p.Signal(syscall.SIGCONT)
	awaitObstacle(t, p, patternsDiffer)
	stopGracefully(t, old)
	awaitActive(t, p)
}

func TestPatternsThatNeedAMigrationAreNotAdded(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startRedis(t)
	startWithPatterns(t, m, backend, oldPatterns, "--application", "shop")
	startProxy(t, m, "--data", backend.Addr(), "--application", "blog")
	awaitAnnounced(t, backend, 2)
	do(t, backend.Addr(), "SET", "cron:job", "held")
	for reason, flags := range map[string][]string{
		`match keys on the data backend (1, including "cron:job"`: {"--lock-keys", newPatterns},
		"removes a pattern":        {"--lock-keys", "lo*"},
		"changes --data-keys":      {"--lock-keys", "lock:*,new:*", "--data-keys", "lock:cached"},
		"has no lock patterns yet": {"--lock-keys", "post:*", "--application", "blog"},
	} {
		if out := wantStartRefused(t, m, backend, flags...); !strings.Contains(out, reason) {
			t.Errorf("%q: want %q in: %s", flags, reason, out)
		}
	}
	do(t, backend.Addr(), "ACL", "SETUSER", "default", "-scan")
	if out := wantStartRefused(t, m, backend, "--lock-keys", "lock:*,new:*"); !strings.Contains(out, "cannot be scanned") {
		t.Errorf("the denied scan is not mentioned: %s", out)
	}
}

// A scan rarely finds a short lock, but its clients would fail throughout the rollout.
func TestPatternOfAShortLockInUseIsNotAdded(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startRedis(t)
	c := dial(t, startWithPatterns(t, m, backend, oldPatterns, "--application", "shop", "--try-lock-keys", "lock:*,tried:*").Addr)
	awaitAnnounced(t, backend, 1)
	for _, name := range []string{"job", "tried"} {
		expect(t, c, "+OK", acquire(name+":1", "me", lockTTL)...)
		expect(t, c, ":1", release(name+":1", "me")...)
		if out := wantStartRefused(t, m, backend, "--lock-keys", "lock:*,"+name+":*"); !strings.Contains(out, `a client has just locked "`+name+`:1"`) {
			t.Errorf("the lock is not named: %s", out)
		}
	}
	awaitObstacle(t, startWithPatterns(t, m, backend, newPatterns, "--application", "shop"), patternsDiffer)
}
