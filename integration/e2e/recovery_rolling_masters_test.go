package e2e

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// These tests restart the next master as soon as the last one votes. That is sooner than the
// manual allows, so a leftover on a voting master has no time to be repaired.

// longTTL outlasts every test, so expiry removes no leftover.
const longTTL = "3600000"

func startDurableMasters(t *testing.T) masters {
	return startMasters(t, 3, "--appendonly", "yes", "--appendfsync", "always")
}

// withAndWithoutOtherKeys runs a test on idle masters, and with so many other keys that the
// scrub is slow to reach a leftover.
func withAndWithoutOtherKeys(t *testing.T, test func(t *testing.T, others int)) {
	for _, others := range []int{0, 40_000} {
		t.Run(fmt.Sprintf("%d other keys", others), func(t *testing.T) {
			t.Parallel()
			test(t, others)
		})
	}
}

// addOtherKeys writes locks to every master as a Redlock library does. That takes a fraction
// of the time that the proxy needs.
func (m masters) addOtherKeys(t *testing.T, n int) {
	t.Helper()
	const batch = 500
	const script = `for i = ARGV[1], ARGV[2] - 1 do redis.call('SET', 'other:' .. i, 'token', 'PX', ARGV[3]) end return 1`
	for from := 0; from < n; from += batch {
		waitReply(t, m, ":1", "EVAL", script, "0", strconv.Itoa(from), strconv.Itoa(min(from+batch, n)), longTTL)
	}
}

// restartMaster stops a master cleanly, unless it is dead, and calls whileAway. It then starts
// the master and waits until every proxy counts its vote.
func restartMaster(t *testing.T, r *harness.Redis, whileAway func(), proxies ...*harness.Proxy) {
	t.Helper()
	if r.Alive() {
		if err := r.Stop(); err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range proxies {
		waitVotes(t, p, r.Addr(), 0, soon)
	}
	whileAway()
	if err := r.Start(); err != nil {
		t.Fatal(err)
	}
	for _, p := range proxies {
		waitVotes(t, p, r.Addr(), 1, 3*soon)
	}
}

func numberedKeys(prefix string, n int) []string {
	keys := make([]string, n)
	for i := range keys {
		keys[i] = fmt.Sprintf("%s:%d", prefix, i)
	}
	return keys
}

func TestRollingRestartKeepsALockThatChangedHands(t *testing.T) {
	tier.Set(t, tier.Stress)
	t.Parallel()
	withAndWithoutOtherKeys(t, func(t *testing.T, others int) {
		m, locks := startDurableMasters(t), numberedKeys("lock", 20)
		m.flushAtEnd(t)
		p := startReady(t, binary, m)
		m.addOtherKeys(t, others)
		c := dial(t, p.Addr)
		for _, key := range locks {
			expect(t, c, "+OK", acquire(key, "first", longTTL)...)
			waitHeld(t, m, key, "first")
		}
		restartMaster(t, m[0], func() {
			for _, key := range locks {
				expect(t, c, ":1", release(key, "first")...)
				expect(t, c, "+OK", acquire(key, "second", longTTL)...)
			}
		}, p)
		for _, r := range m[1:] {
			restartMaster(t, r, func() {}, p)
		}
		for _, key := range locks {
			expect(t, c, ":1", extend(key, "second", longTTL)...)
			expect(t, c, ":1", release(key, "second")...)
			expect(t, c, "+OK", acquire(key, "third", longTTL)...)
		}
	})
}

// expireRecords waits until the register's records of deleted keys are about to expire, and
// then saves the test that minute.
func expireRecords(t *testing.T, m masters, keys []string) {
	t.Helper()
	const expiring = `for _, key in ipairs(KEYS) do
			if redis.call('PTTL', key) > 90000 or redis.call('HEXISTS', key, 'copy') == 1 then return key end
		end
		return 1`
	waitReply(t, m, ":1", append([]string{"EVAL", expiring, strconv.Itoa(len(keys))}, keys...)...)
	for _, r := range m {
		do(t, r.Addr(), append([]string{"DEL"}, keys...)...)
	}
}

func TestRollingRestartDoesNotReviveATokenFromASnapshot(t *testing.T) {
	tier.Set(t, tier.Stress)
	t.Parallel()
	withAndWithoutOtherKeys(t, func(t *testing.T, others int) {
		m, tokens := startMasters(t, 3, "--save", "3600 1"), numberedKeys("token", 50)
		m.flushAtEnd(t)
		p := startReady(t, binary, m)
		c := dial(t, p.Addr)
		for _, key := range tokens {
			expect(t, c, "+OK", acquire(key, "valid", longTTL)...)
			waitHeld(t, m, key, "valid")
		}
		expect(t, dial(t, m[0].Addr()), "+OK", "SAVE")
		for _, key := range tokens {
			expect(t, c, `"valid"`, "GETDEL", key)
		}
		m.addOtherKeys(t, others)
		expireRecords(t, m, tokens)
		m[0].Kill()
		for _, r := range m[:2] {
			restartMaster(t, r, func() {}, p)
		}
		for _, key := range tokens {
			expect(t, c, "$-1", "GETDEL", key)
		}
	})
}

// startJobs lets callers take a new lock each time, hold it briefly and release it. finish
// returns the locks whose release answered 1.
func startJobs(t *testing.T, proxies []*harness.Proxy) (finish func() []string) {
	var stop atomic.Bool
	var callers sync.WaitGroup
	released := make([][]string, 12)
	for i := range released {
		c := dial(t, proxies[i%len(proxies)].Addr)
		succeeds := func(want string, command []string) bool {
			got, err := c.Do(command...)
			if err != nil || got != want && !orNoQuorum(got) { // a busy machine can stall one of the two masters left
				t.Errorf("%.40q: got %s and error %v, want %s", command, got, err, want)
				stop.Store(true)
			}
			return got == want
		}
		callers.Go(func() {
			for n := 0; !stop.Load(); n++ {
				key := fmt.Sprintf("job:%d:%d", i, n)
				held := succeeds("+OK", acquire(key, "mine", longTTL))
				time.Sleep(rand.N(60 * time.Millisecond))
				if held && succeeds(":1", release(key, "mine")) {
					released[i] = append(released[i], key)
				}
			}
		})
	}
	finish = func() []string {
		stop.Store(true)
		callers.Wait()
		return slices.Concat(released...)
	}
	t.Cleanup(func() { finish() })
	return finish
}

func TestRollingRestartUnderLoadRevivesNoLock(t *testing.T) {
	tier.Set(t, tier.Timing) // random hold times
	t.Parallel()
	withAndWithoutOtherKeys(t, func(t *testing.T, others int) {
		m, restarts := startMasters(t, 3), 12
		if others > 0 {
			restarts = 4
		}
		m.flushAtEnd(t)
		proxies := []*harness.Proxy{startReady(t, binary, m), startReady(t, binary, m)}
		m.addOtherKeys(t, others)
		finish := startJobs(t, proxies)
		for i := range restarts {
			restartMaster(t, m[i%len(m)], func() { time.Sleep(300 * time.Millisecond) }, proxies...)
		}
		released := finish()
		if len(released) == 0 {
			t.Fatal("the load released no lock")
		}
		c := dial(t, proxies[0].Addr)
		for keys := range slices.Chunk(released, 100) {
			if got := on(t, c, append([]string{"EXISTS"}, keys...)...); got != ":0" {
				t.Fatalf("EXISTS of the released locks %s to %s: got %s, want :0", keys[0], keys[len(keys)-1], got)
			}
		}
	})
}

// A key in the register costs two round trips, and stays there for as long as it is busy.
func TestRestartLeavesABusyLockOutOfTheRegister(t *testing.T) {
	t.Parallel()
	m := startDurableMasters(t)
	proxies := []*harness.Proxy{startReady(t, binary, m), startReady(t, binary, m)}
	conns := []*harness.Conn{dial(t, proxies[0].Addr), dial(t, proxies[1].Addr)}
	holder := 0
	handOver := func() {
		c := conns[holder%len(conns)]
		expect(t, c, ":1", release("busy", lockToken(holder))...)
		holder++
		expect(t, c, "+OK", acquire("busy", lockToken(holder), lockTTL)...)
	}
	expect(t, conns[0], "+OK", acquire("busy", lockToken(holder), lockTTL)...)
	waitHeld(t, m, "busy", lockToken(holder))
	restartMaster(t, m[0], handOver, proxies...)
	for end := time.Now().Add(4 * opTimeout); time.Now().Before(end); time.Sleep(100 * time.Millisecond) { // covers the background cleanup
		handOver()
		for i, r := range m {
			if do(t, r.Addr(), "TYPE", "busy") == "+hash" {
				t.Fatalf("master %d has frozen the lock after %d handovers", i+1, holder)
			}
		}
	}
	waitHeld(t, m, "busy", lockToken(holder))
}
