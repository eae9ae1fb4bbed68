package e2e

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// fault is something that happens to masters, and its end.
type fault struct {
	name string
	hit  func(*harness.Redis)
	end  func(*testing.T, *harness.Redis)
}

var faults = []fault{
	{"killed", (*harness.Redis).Kill, func(*testing.T, *harness.Redis) {}},
	{"stopped", (*harness.Redis).Freeze, func(_ *testing.T, r *harness.Redis) { r.Thaw() }},
}

// TestOneMasterGoneIsNotNoticed: from the first moment until it is known to be down, and
// then, clients are answered as ever, and nothing piles up.
func TestOneMasterGoneIsNotNoticed(t *testing.T) {
	tier.Set(t, tier.Stress)
	for _, n := range []int{3, 5} {
		for _, f := range faults {
			t.Run(fmt.Sprintf("1 of %d %s", n, f.name), func(t *testing.T) {
				m := startMasters(t, n)
				p := startProxy(t, m)
				load := startLoad(t, p.Addr, 8, nothingElse)
				time.Sleep(100 * time.Millisecond) // with all masters
				before := footprintOf(t, p)
				f.hit(m[1])
				waitVotes(t, p, m[1].Addr(), 0, soon)
				time.Sleep(300 * time.Millisecond)
				before.checkBounded(t, p, 0)
				f.end(t, m[1])
				load.finish(t)
			})
		}
	}
}

// TestNoMajorityIsAnErrorAndNeverHeld: what is unknown is not "held" (nil), not
// "free", not "extended" and not "released".
func TestNoMajorityIsAnErrorAndNeverHeld(t *testing.T) {
	for _, f := range faults {
		t.Run("2 of 3 "+f.name, func(t *testing.T) {
			m := startMasters(t, 3)
			p := startProxy(t, m)
			c := dial(t, p.Addr)
			expect(t, c, "+OK", acquire("held", "mine", lockTTL)...)
			waitHeld(t, m, "held", "mine")
			f.hit(m[0])
			f.hit(m[2])
			checkNoQuorum(t, p, "held", "mine")
			checkNoQuorum(t, p, "free", "mine")
			f.end(t, m[0])
			f.end(t, m[2])
		})
	}
}

// checkNoQuorum sends one of each kind of operation on key, all at once, and wants
// errors.
func checkNoQuorum(t *testing.T, p *harness.Proxy, key, token string) {
	t.Helper()
	var all sync.WaitGroup
	for _, args := range [][]string{
		acquire(key, "rival", lockTTL), acquire(key, token, lockTTL), extend(key, token, lockTTL), release(key, token),
		{"GET", key}, {"EXISTS", key}, {"PTTL", key}, {"DEL", key}, {"PEXPIRE", key, "1000"}, {"SETNX", key, "rival"},
	} {
		c := dial(t, p.Addr)
		all.Go(func() {
			if got, err := c.Do(args...); err != nil || !orNoQuorum(got) {
				t.Errorf("%s %s: got %s, error %v, want -UNAVAILABLE NOQUORUM …", args[0], key, got, err)
			}
		})
	}
	all.Wait()
}

// waitHeld waits until every master holds key.
func waitHeld(t *testing.T, m masters, key, value string) {
	t.Helper()
	eventually(t, soon, func() error {
		if n := m.holding(t, key, value); n != len(m) {
			return fmt.Errorf("%d of %d masters hold %q", n, len(m), key)
		}
		return nil
	})
}

func TestServiceReturnsWithTheMajority(t *testing.T) {
	m := startMasters(t, 3)
	p := startProxy(t, m)
	c := dial(t, p.Addr)
	expect(t, c, "+OK", acquire("held", "mine", lockTTL)...)
	waitHeld(t, m, "held", "mine")
	m[0].Freeze()
	m[1].Freeze()
	checkNoQuorum(t, p, "held", "mine")
	m[0].Thaw()
	m[1].Thaw()
	// DEL and PEXPIRE above may or may not have been executed: unknown.
	eventually(t, soon, func() error {
		if got := on(t, c, acquire("another", "mine", lockTTL)...); got != "+OK" {
			return fmt.Errorf("acquire: %s", got)
		}
		return nil
	})
	expect(t, c, ":1", release("another", "mine")...)
}

// TestNoOrphansAfterStops: SIGSTOP and SIGCONT under load leave nothing behind,
// as late commands are followed by their release (pitfall 15). Where callers hold
// their locks for a while, a stopped master misses an extend and a release of a
// copy that it has made long before.
func TestNoOrphansAfterStops(t *testing.T) {
	tier.Set(t, tier.Timing) // stalls must end before connections close
	for _, test := range []struct {
		stopped int // of 3
		work    time.Duration
	}{{1, 0}, {1, 60 * time.Millisecond}, {2, 0}} {
		t.Run(fmt.Sprintf("%d of 3 stopped, locks held for %v", test.stopped, test.work), func(t *testing.T) {
			m := startMasters(t, 3)
			const timeout = 250 * time.Millisecond
			p := startProxy(t, m, "--op-timeout", timeout.String())
			load := startHolding(t, p.Addr, 16, orNoQuorum, test.work)
			for range 4 {
				for _, r := range m[:test.stopped] {
					r.Freeze()
				}
				time.Sleep(timeout + 100*time.Millisecond)
				for _, r := range m[:test.stopped] {
					r.Thaw()
				}
				time.Sleep(200 * time.Millisecond)
			}
			load.finish(t)
			if test.stopped > 1 { // a master can stop between storing a lock and answering
				load.releaseUndecided(t, p, m)
			}
			m.waitReleased(t, p)
		})
	}
}
