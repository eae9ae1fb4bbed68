package e2e

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// contenders take locks that others want, too, at random proxies, and see whether they are
// the only ones who have them.
type contenders struct {
	callers sync.WaitGroup
	stop    atomic.Bool

	mu    sync.Mutex
	until [5]time.Time // by lock: somebody has it

	granted, unknown atomic.Int64
	faults           chan string
}

// contendedTTL is that of their locks. What the old Redis does it counts from then on, not
// from its answer; so does who has a lock.
const contendedTTL = 3 * time.Second

// contend lets n clients work through some addresses. A lock is taken through one, and
// extended and released through the next one.
func contend(n int, addrs ...string) *contenders {
	c := &contenders{faults: make(chan string, 1000)}
	for i := range n {
		c.callers.Go(func() {
			conns := make([]*harness.Conn, len(addrs))
			defer closeConns(conns) // a move refuses while the backend has a direct client
			for turn := 0; !c.stop.Load(); turn++ {
				c.work(conns, addrs, turn, (i+turn)%len(c.until), fmt.Sprintf("%d:%d", i, turn))
			}
		})
	}
	return c
}

func closeConns(conns []*harness.Conn) {
	for _, conn := range conns {
		if conn != nil {
			_ = conn.Close()
		}
	}
}

func (c *contenders) work(conns []*harness.Conn, addrs []string, turn, lock int, token string) {
	// do returns an error reply if the answer is not known.
	do := func(i int, args ...string) string {
		if i %= len(addrs); conns[i] == nil {
			conn, err := harness.Dial(addrs[i])
			if err != nil {
				return "-" + err.Error()
			}
			conns[i] = conn
		}
		reply, err := conns[i].Do(args...)
		if err != nil {
			conns[i].Close()
			conns[i], reply = nil, "-"+err.Error()
		}
		if strings.HasPrefix(reply, "-") {
			c.unknown.Add(1)
		}
		return reply
	}
	key, ttl, asked := fmt.Sprint("lock:", lock), fmt.Sprint(contendedTTL.Milliseconds()), time.Now()
	if reply := do(turn, acquire(key, token, ttl)...); reply != "+OK" {
		if reply != "$-1" && reply[0] != '-' {
			c.fault("acquire %s: %s", key, reply)
		}
		time.Sleep(time.Millisecond)
		return
	}
	c.granted.Add(1)
	mine := c.holds(lock, time.Time{}, asked.Add(contendedTTL))
	time.Sleep(time.Millisecond)
	asked = time.Now()
	extended := do(turn+1, extend(key, token, ttl)...)
	switch {
	case extended == ":1":
		mine = c.holds(lock, mine, asked.Add(contendedTTL))
	case extended[0] != '-' && time.Now().Before(mine):
		c.fault("extend %s: %s", key, extended)
	}
	c.holds(lock, mine, time.Time{})
	if released := do(turn+1, release(key, token)...); released != ":1" && released[0] != '-' && extended[0] != '-' && time.Now().Before(mine) {
		c.fault("release %s through %s: %s", key, addrs[(turn+1)%len(addrs)], released)
	}
}

// holds notes until when somebody has a lock, who had it until mine.
func (c *contenders) holds(lock int, mine, until time.Time) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch had := c.until[lock]; {
	case had.Equal(mine) || time.Now().After(had):
		c.until[lock] = until
	case !until.IsZero():
		c.fault("lock:%d has two holders", lock)
	}
	return until
}

func (c *contenders) fault(format string, args ...any) {
	select {
	case c.faults <- fmt.Sprintf(format, args...):
	default:
	}
}

func (c *contenders) finish(t *testing.T) {
	t.Helper()
	c.stop.Store(true)
	c.callers.Wait()
	close(c.faults)
	for fault := range c.faults {
		t.Error(fault)
	}
	t.Logf("%d locks were granted, %d answers were errors", c.granted.Load(), c.unknown.Load())
}

// TestLocksMoveUnderLoad from the Redis that had them to the masters, and back, while two
// proxies are at work, and first others without a proxy. No lock has two holders, none is
// lost, and one is held all the time.
func TestLocksMoveUnderLoad(t *testing.T) { moveLocksUnderLoad(t) }

func moveLocksUnderLoad(t *testing.T, flags ...string) {
	m, old := startMasters(t, 3), startBackend(t)
	flags = append(flags, "--data", "redis://"+old.Addr(), "--lock-keys", "lock:*")
	p, other := startProxy(t, m, flags...), startProxy(t, m, flags...)
	move := func(addr, to, want string) {
		t.Helper()
		begun := time.Now()
		reply := do(t, addr, "REDLOCK", "MOVE", to)
		t.Logf("%v: REDLOCK MOVE %s: %s", time.Since(begun).Round(time.Millisecond), to, reply)
		if !strings.Contains(reply, want) {
			t.Fatalf("REDLOCK MOVE %s: %s, want %s", to, reply, want)
		}
	}
	held := func() {
		t.Helper()
		time.Sleep(time.Second) // of load
		for _, addr := range []string{p.Addr, other.Addr} {
			c := dial(t, addr)
			expect(t, c, "$-1", acquire("lock:held", "rival", lockTTL)...)
			expect(t, c, `"mine"`, "GET", "lock:held")
			expect(t, c, ":1", extend("lock:held", "mine", lockTTL)...)
		}
	}
	move(p.Addr, "DATA", "Locks are on the backend ("+old.Addr())
	without := startUnreadyProxy(t, m.addrs()) // --data, and so without a way to know who has a lock
	answers := func(want string) {
		t.Helper()
		eventually(t, soon, func() error {
			reply, err := harness.Do(without.Addr, acquire("lock:free", "nobody", lockTTL)...)
			if err == nil && !strings.HasPrefix(reply, want) {
				err = errors.New(reply)
			}
			return err
		})
	}
	answers("-UNAVAILABLE redlock-proxy: the locks of this quorum are on another Redis")
	load := contend(8, p.Addr, other.Addr, old.Addr())
	expectPart(t, do(t, old.Addr(), acquire("lock:held", "mine", lockTTL)...), "+OK")
	held()
	move(p.Addr, "MASTERS", "uses the data backend directly")
	load.finish(t)

	load = contend(8, p.Addr, other.Addr)
	move(p.Addr, "MASTERS", "Locks are on the masters.")
	held()
	expectPart(t, do(t, old.Addr(), "EXISTS", "lock:held"), ":0")
	move(other.Addr, "MASTERS", "Locks are on the masters already.")

	move(other.Addr, "DATA", "Locks are on the backend")
	held()
	expectPart(t, do(t, old.Addr(), "EXISTS", "lock:held"), ":1")
	expect(t, dial(t, p.Addr), ":1", release("lock:held", "mine")...)
	load.finish(t)
	eventually(t, soon, func() error { return moved(t, p.Addr, "MASTERS") })
	answers("+OK")
}

// moved runs REDLOCK MOVE, and returns an error unless the move is complete.
func moved(t *testing.T, addr, to string) error {
	if reply := do(t, addr, "REDLOCK", "MOVE", to); !strings.Contains(reply, "Locks are on") {
		return fmt.Errorf("REDLOCK MOVE %s: %s", to, reply)
	}
	return nil
}

// leaveUnfinished leaves a move of "lock:*" in its carrying phase. It runs the move on a further proxy,
// and kills that when it looks for the keys to carry.
func leaveUnfinished(t *testing.T, m masters, backend *harness.Redis, to string) {
	t.Helper()
	network := &breaker{trigger: "redlock-proxy:carried:*"}
	p := startProxy(t, m, "--data", network.listen(t, backend.Addr()), "--lock-keys", "lock:*")
	sendNow(t, p.Addr, "REDLOCK", "MOVE", to)
	network.wait(t)
	p.Kill()
}
