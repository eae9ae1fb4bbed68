package e2e

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// TestManyLocksAreResynchronisedWithoutAStall: a master comes back empty while
// 30,000 locks are held. It has them all again soon, with all of their time,
// and meanwhile others take and release locks as ever.
func TestManyLocksAreResynchronisedWithoutAStall(t *testing.T) {
	tier.Set(t, tier.Timing) // must see a resync in progress
	const held = 30_000
	m := startMasters(t, 3)
	m.flushAtEnd(t)
	p := startProxy(t, m)
	takeMany(t, p.Addr, held)
	load := startHolding(t, p.Addr, 4, nothingElse, 10*time.Millisecond)
	time.Sleep(100 * time.Millisecond)
	if err := m[2].Restart(); err != nil {
		t.Fatal(err)
	}
	up := time.Now()
	waitStanding(t, p.Addr, m[2], "restarted without its data")
	waitStanding(t, p.Addr, m[2], "votes")
	t.Logf("the master votes again after %v", time.Since(up))
	load.finish(t)
	checkHeld(t, m, held)
}

// flushAtEnd spares a test with many keys the final check of each one's expiry.
func (m masters) flushAtEnd(t *testing.T) {
	t.Cleanup(func() {
		for _, r := range m {
			if r.Alive() {
				do(t, r.Addr(), "FLUSHALL")
			}
		}
	})
}

// TestASecondProxyTakesOverAResync, but only once the first has stopped working on it.
func TestASecondProxyTakesOverAResync(t *testing.T) {
	tier.Set(t, tier.Timing) // must interrupt a resync
	for name, signal := range map[string]syscall.Signal{"killed": syscall.SIGKILL, "paused": syscall.SIGSTOP} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			takeOverResync(t, signal)
		})
	}
}

func takeOverResync(t *testing.T, signal syscall.Signal) {
	const locks, kept = 20_000, 19_000
	m := startMasters(t, 3)
	m.flushAtEnd(t)
	second := startReady(t, binary, m)
	takeMany(t, second.Addr, locks)
	waitOnAll(t, m, locks)
	relays, addrs := relayed(t, m)
	first := startProxyOn(t, addrs)
	for _, r := range relays[:2] {
		r.Delay(opTimeout / 15) // its resync outlasts the period observed
	}
	second.Signal(syscall.SIGSTOP)
	restartAll(t, m[2:])
	markers := func() string { return do(t, m[2].Addr(), "KEYS", "redlock-proxy:{redlock}:restoring:*") }
	eventually(t, soon, func() error {
		if do(t, m[2].Addr(), "KEYS", "many:*") == "[]" {
			return errors.New("the first proxy has copied no lock")
		}
		return nil
	})
	lease := markers()
	second.Thaw()
	waitStanding(t, second.Addr, m[2], "restarted without its data")
	for end := time.Now().Add(2 * opTimeout); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if got := markers(); got != lease || got == "[]" {
			t.Fatalf("got the markers %s, want only the first proxy's %s", got, lease)
		}
	}

	first.Signal(signal)
	waitVoting(t, second, m[2]) // long before the marker expires
	checkHeld(t, m, locks)
	if signal == syscall.SIGKILL {
		return
	}
	c := dial(t, second.Addr)
	for i := kept; i < locks; i++ {
		expect(t, c, ":1", release(lockName(i), lockToken(i))...)
	}
	first.Thaw()
	waitVotes(t, first, addrs[2], 1, soon)
	for i, c := range copiesOf(t, m[2], locks)[kept:] {
		if c.value != "$-1" {
			t.Fatalf("the master holds the released lock %s after the first proxy has resumed", lockName(kept+i))
		}
	}
}

// lockName and lockToken belong to one of many locks.
func lockName(i int) string  { return fmt.Sprintf("many:%d", i) }
func lockToken(i int) string { return fmt.Sprintf("token-%032d", i) }

// takeMany takes n locks with TTLs from ten to twenty minutes, by pipelines.
func takeMany(t *testing.T, addr string, n int) {
	t.Helper()
	const pipelines = 4
	var all sync.WaitGroup
	for first := range pipelines {
		c := dial(t, addr)
		sent := make(chan int, 256) // what waits for its reply
		all.Go(func() {
			defer close(sent)
			for i := first; i < n; i += pipelines {
				c.Queue(takeOne(i)...)
				if len(sent) == cap(sent) || i+pipelines >= n {
					if err := c.Flush(); err != nil {
						t.Error(err)
						return
					}
				}
				sent <- i
			}
		})
		all.Go(func() {
			for i := range sent {
				if got, err := c.Read(); err != nil || got != "+OK" {
					t.Errorf("lock %d: %s, error %v", i, got, err)
				}
			}
		})
	}
	all.Wait()
	if t.Failed() {
		t.FailNow()
	}
}

func takeOne(i int) []string {
	return acquire(lockName(i), lockToken(i), strconv.Itoa(600_000+i%600*1000))
}

// copyOf is what a master holds of a lock: its value and the end of its time.
type copyOf struct {
	value string
	until int64 // PEXPIRETIME, milliseconds; all masters run on one clock
}

// copiesOf reads many locks on a master.
func copiesOf(t *testing.T, r *harness.Redis, n int) []copyOf {
	t.Helper()
	c := dialDB(t, r, 0)
	defer c.Close()
	copies := make([]copyOf, 0, n)
	for len(copies) < n {
		from, to := len(copies), min(len(copies)+1000, n)
		for i := from; i < to; i++ {
			c.Queue("GET", lockName(i))
			c.Queue("PEXPIRETIME", lockName(i))
		}
		if err := c.Flush(); err != nil {
			t.Fatal(err)
		}
		for range to - from {
			value, err1 := c.Read()
			until, err2 := c.Read()
			at, err3 := strconv.ParseInt(strings.TrimPrefix(until, ":"), 10, 64)
			if err1 != nil || err2 != nil || err3 != nil {
				t.Fatal(err1, err2, err3)
			}
			copies = append(copies, copyOf{value, at})
		}
	}
	return copies
}

// checkHeld checks that the last master, which was resynchronised, holds n locks
// with their values and no less time than any of the others, and not much more;
// and that each is held by some other, too.
func checkHeld(t *testing.T, m masters, n int) {
	t.Helper()
	last := copiesOf(t, m[len(m)-1], n)
	until := make([]int64, n) // the furthest of the others
	for _, r := range m[:len(m)-1] {
		for i, c := range copiesOf(t, r, n) {
			if c.value == last[i].value {
				until[i] = max(until[i], c.until)
			}
		}
	}
	wrong := 0
	for i, c := range last {
		if c.value == strconv.Quote(lockToken(i)) && until[i] > 0 && c.until >= until[i] && c.until <= until[i]+10_000 {
			continue
		}
		if wrong++; wrong <= 5 {
			t.Errorf("lock %d: the restarted master holds %+v, the others until %d", i, c, until[i])
		}
	}
	if wrong > 5 {
		t.Errorf("and %d more", wrong-5)
	}
}
