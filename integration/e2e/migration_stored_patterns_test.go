package e2e

import (
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

const storedPatternsKey, unnamedEntry = bookkeepingPrefix + "patterns", "application:"

// awaitEntry waits until each master's entry of the unnamed application contains a text.
func awaitEntry(t *testing.T, m masters, part string) {
	t.Helper()
	for _, r := range m {
		awaitReplyWith(t, dial(t, r.Addr()), strings.ReplaceAll(part, `"`, `\"`), "HGET", storedPatternsKey, unnamedEntry)
	}
}

func wantUnnamedRefused(t *testing.T, m masters, backend *harness.Redis, reason string, flags ...string) {
	t.Helper()
	if out := wantStartRefused(t, m, backend, append([]string{"--application="}, flags...)...); !strings.Contains(out, reason) {
		t.Errorf("%q: want %q in: %s", flags, reason, out)
	}
}

func TestLoneProxyDoesNotRestartWithoutThePatternOfAHeldLock(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("com.example:scheduled:report:*,", 5) + "\xff:*"
	for i := range 300 {
		long += fmt.Sprintf(",com.example:scheduled:%d:*", i)
	}
	m, backend := startMasters(t, 3), startBackend(t)
	p := startWithPatterns(t, m, backend, long+",cron:*")
	c := dial(t, p.Addr)
	expect(t, c, "+OK", "SELECT", "2")
	expect(t, c, "+OK", acquire("cron:job", "holder", lockTTL)...)
	p.Kill()

	const leftBehind = `would not see the key "cron:job", which is on the masters in database 2`
	wantUnnamedRefused(t, m, backend, leftBehind, "--lock-keys", long)
	wantUnnamedRefused(t, m, backend, leftBehind, "--lock-keys", long+",cron:*", "--data-keys", "cron:job")
	wantUnnamedRefused(t, m, backend, "never use one to change an application's patterns")

	p = startWithPatterns(t, m, backend, "cron:*,"+long)
	c = dial(t, p.Addr)
	expect(t, c, "+OK", "SELECT", "2")
	expect(t, c, ":1", release("cron:job", "holder")...)
	expect(t, c, "+OK", acquire("\xff:a", "holder", lockTTL)...)
	p.Kill()

	c = dial(t, startWithPatterns(t, m, backend, long).Addr)
	expect(t, c, "+OK", "SELECT", "2")
	expect(t, c, "$-1", acquire("\xff:a", "rival", lockTTL)...)
}

// startTogether starts a proxy for each list of patterns at once, and returns those that keep running.
func startTogether(t *testing.T, m masters, backend *harness.Redis, patterns ...string) (running []*harness.Proxy) {
	t.Helper()
	all := make([]*harness.Proxy, len(patterns))
	var starts sync.WaitGroup
	for i := range all {
		starts.Go(func() {
			var err error
			all[i], err = harness.StartProxy(binary, m.addrs(), "--data", backend.Addr(), "--lock-keys", patterns[i])
			if err != nil && !strings.Contains(err.Error(), "not starting") {
				t.Error(err)
			}
		})
	}
	starts.Wait()
	for _, p := range all {
		if p != nil {
			t.Cleanup(p.Kill)
			eventually(t, soon, func() error {
				if !p.Alive() {
					return nil
				}
				return p.WaitReady(0)
			})
			if p.Alive() {
				running = append(running, p)
			}
		}
	}
	return running
}

func TestOnlyOneOfTwoConflictingProxiesStarts(t *testing.T) {
	t.Parallel()
	m, backend := startUsedMasters(t), startBackend(t)
	denyClientList(t, backend)
	if running := startTogether(t, m, backend, "lock:*,cron:*", "lock:*,job:*"); len(running) != 1 {
		t.Errorf("%d proxies run, want 1", len(running))
	}
}

func TestProxiesRemoveAnUnusedPatternTogether(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	p := startWithPatterns(t, m, backend, newPatterns)
	expect(t, dial(t, p.Addr), "+OK", acquire("lock:held", "holder", lockTTL)...)
	stopGracefully(t, p)
	running := startTogether(t, m, backend, oldPatterns, oldPatterns, oldPatterns)
	if len(running) != 3 {
		t.Fatalf("%d proxies run, want 3", len(running))
	}
	backend.Kill() // the remaining pattern is still cleared
	for _, p := range running {
		expect(t, dial(t, p.Addr), "$-1", acquire("lock:held", "rival", lockTTL)...)
	}
}

// A proxy that nobody can see must not use the backend for keys that have become locks meanwhile.
func TestProxyThatWasCutOffStopsBeforeItServesByOldPatterns(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	old, relays := startRelayedOld(t, m, backend)
	awaitAnnounced(t, backend, 1)
	cutOff(relays)
	awaitAnnounced(t, backend, 0)
	p := startWithPatterns(t, m, backend, newPatterns)
	awaitActive(t, p)
	expect(t, dial(t, p.Addr), "+OK", acquire("cron:job", "first", lockTTL)...)

	relays[3].Retarget(backend.Addr())
	awaitAnnounced(t, backend, 2)
	rival := dial(t, old.Addr)
	rival.Queue(acquire("cron:job", "second", lockTTL)...)
	noError(t, rival.Flush())
	for i, r := range m {
		relays[i].Retarget(r.Addr())
	}
	if reply, err := rival.Read(); err == nil && !strings.HasPrefix(reply, "-") {
		t.Errorf("the rival got %s, want an error", reply)
	}
	if code, err := old.Wait(soon); code != 1 || !strings.Contains(old.Log(), `the masters store --lock-keys "cron:*,lock:*"`) {
		t.Errorf("got the exit code %d (%v), want 1 and the stored patterns: %s", code, err, old.Log())
	}
	expect(t, dial(t, backend.Addr()), ":0", "EXISTS", "cron:job")
}

// The proxy stays connected, and learns of the change only through the counter in the record.
func TestChangedEntryEndsTheLease(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	p := startWithPatterns(t, m, backend, oldPatterns)
	for _, r := range m {
		do(t, r.Addr(), "HSET", storedPatternsKey, unnamedEntry, `{"serial":2,"lock":"lock:%2A","closed":true}`)
	}
	for _, r := range m {
		do(t, r.Addr(), "EVAL", `redis.call('set', KEYS[1], '{"revision":1,' .. redis.call('get', KEYS[1]):sub(2))`, "1", bookkeepingPrefix+"record")
	}
	if code, err := p.Wait(soon); code != 1 || !strings.Contains(p.Log(), "stopping: ") {
		t.Fatalf("got the exit code %d (%v), want 1: %s", code, err, p.Log())
	}
}

func TestInterruptedRemovalIsRevertedWithoutTheBackend(t *testing.T) {
	tier.Set(t, tier.Timing) // the signal must arrive while the removal settles
	m, backend := startMasters(t, 3), startBackend(t)
	startWithPatterns(t, m, backend, newPatterns).Kill()
	remover, err := harness.Start(binary, []string{"--listen", "127.0.0.1:0", "--masters", strings.Join(m.addrs(), ","), "--data", backend.Addr(), "--lock-keys", oldPatterns})
	noError(t, err)
	t.Cleanup(remover.Kill)
	waitRecords(t, m, `"revision":`) // it now waits for over a second
	remover.Signal(syscall.SIGTERM)
	if code, err := remover.Wait(soon); code != 0 {
		t.Errorf("got the exit code %d (%v) after a stop: %s", code, err, remover.Log())
	}
	awaitEntry(t, m, `"closed":true`)

	backend.Kill()
	expect(t, dial(t, startWithPatterns(t, m, backend, newPatterns).Addr), "+OK", acquire("cron:job", "me", lockTTL)...)
}

func TestResyncCopiesTheEntriesOfStoppedApplications(t *testing.T) {
	t.Parallel()
	m, backend := startClosedMasters(t, ""), startBackend(t)
	login := []string{"--masters-username", "redlock", "--masters-password", "secret"}
	shop := startWithPatterns(t, m, backend, newPatterns, append(login, "--application", "shop")...)
	expect(t, dial(t, shop.Addr), "+OK", acquire("cron:job", "holder", lockTTL)...)
	shop.Kill()
	other := startProxy(t, m, login...)
	for _, r := range m {
		restartMaster(t, r, func() {}, other)
	}
	wantStartRefused(t, m, backend, append(login, "--lock-keys", oldPatterns)...)
}

// Release 0.12.0 drops the record's counter, and its resync omits the entries.
func TestEntryOutlastsARollback(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	startWithPatterns(t, m, backend, oldPatterns).Kill()
	p := startWithPatterns(t, m, backend, newPatterns)
	awaitActive(t, p)
	waitRecords(t, m, `"revision":`)
	expect(t, dial(t, p.Addr), "+OK", acquire("cron:job", "holder", lockTTL)...)
	p.Kill()

	older := startReady(t, releasedBinary(t, harness.LastRelease), m, "--data", backend.Addr(), "--lock-keys", newPatterns)
	restartMaster(t, m[0], func() {}, older)
	expect(t, dial(t, m[0].Addr()), ":0", "EXISTS", storedPatternsKey)
	expect(t, dial(t, older.Addr), "$-1", acquire("cron:job", "rival", lockTTL)...)
	older.Kill()

	wantUnnamedRefused(t, m, backend, `would not see the key "cron:job"`, "--lock-keys", oldPatterns)
	expect(t, dial(t, startWithPatterns(t, m, backend, newPatterns).Addr), ":1", release("cron:job", "holder")...)
	awaitEntry(t, m, `"lock":"cron:%2A,lock:%2A"`)
}

func TestRunningLastReleaseOverrulesTheEntry(t *testing.T) {
	t.Parallel()
	for name, listed := range map[string]bool{"listed": true, "unlisted": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, backend := startMasters(t, 3), startBackend(t)
			if !listed {
				denyClientList(t, backend)
			}
			startWithPatterns(t, m, backend, "lock:*,job:*").Kill()
			older := startReady(t, releasedBinary(t, harness.LastRelease), m, "--data", backend.Addr(), "--lock-keys", newPatterns)
			if listed {
				awaitAnnounced(t, backend, 1)
			}
			expect(t, dial(t, older.Addr), "+OK", acquire("cron:job", "holder", lockTTL)...)
			wantUnnamedRefused(t, m, backend, "removes a pattern", "--lock-keys", "lock:*,job:*")

			backend.Kill() // the upgrade needs no backend
			p := startWithPatterns(t, m, backend, newPatterns)
			expect(t, dial(t, p.Addr), "$-1", acquire("cron:job", "rival", lockTTL)...)
			awaitEntry(t, m, `"lock":"cron:%2A,lock:%2A"`)
		})
	}
}

// Pending patterns would let the rollout go on, and fail the locks that are held.
func TestUpgradeStopsAtTheSecondOfTwoUnnamedApplications(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	startWithPatterns(t, m, startBackend(t), oldPatterns)
	startReady(t, releasedBinary(t, harness.LastRelease), m, "--data", backend.Addr(), "--lock-keys", newPatterns)
	awaitAnnounced(t, backend, 1)
	wantUnnamedRefused(t, m, backend, "another proxy serves by them", "--lock-keys", newPatterns)
}

func TestProxyWithoutABackendNamesTheMoveThatEndsItsWait(t *testing.T) {
	t.Parallel()
	m, backend := startMasters(t, 3), startBackend(t)
	do(t, backend.Addr(), "SET", "lock:stale", "1", "EX", "600")
	shop := startWithPatterns(t, m, backend, oldPatterns, "--application", "shop")
	other := startUnreadyProxy(t, m.addrs())
	const remedy = "REDLOCK MOVE MASTERS on a proxy that has --data"
	awaitReplyWith(t, dial(t, other.Addr), remedy, acquire("cron:job", "me", lockTTL)...)
	awaitReplyParts(t, other, "REDLOCK STATUS", remedy)
	eventually(t, soon, func() error { return moved(t, shop.Addr, "MASTERS") })
	awaitReplyAt(t, "+OK", other.Addr, acquire("cron:job", "me", lockTTL)...)
}
