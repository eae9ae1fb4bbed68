package e2e

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// late bounds an operation that is answered at its deadline. Only tests of the long tier may
// use it; package redlock tests deadlines in virtual time.
const late = 3 * opTimeout

// lockTTL is long enough that no key of a test goes away by itself.
const lockTTL = "60000"

// step is one command of a cycle, and its reply where all is well.
type step struct {
	args []string
	want string
}

// cycle is the life of one lock.
func cycle(key, token string) []step {
	return []step{
		{acquire(key, token, lockTTL), "+OK"},
		{[]string{"GET", key}, fmt.Sprintf("%q", token)},
		{extend(key, token, lockTTL), ":1"},
		{release(key, token), ":1"},
	}
}

// extending is the step of a cycle that extends.
const extending = 2

// load is some callers that work in cycles, each with a connection and keys of
// its own.
type load struct {
	callers sync.WaitGroup
	work    time.Duration // how long a lock is held before it is extended
	stop    chan struct{}

	mu        sync.Mutex
	latencies harness.Latencies
	faults    []string
	undecided [][]string // acquires that got NOQUORUM
}

// accept says which replies are right, other than the wanted one.
type accept func(reply string) bool

func nothingElse(string) bool { return false }

func orReleased(reply string) bool { return reply == ":0" || orNoQuorum(reply) }

func orNoQuorum(reply string) bool { return strings.HasPrefix(reply, "-UNAVAILABLE NOQUORUM ") }

// startLoad lets n callers work until finish is called.
func startLoad(t *testing.T, addr string, n int, also accept) *load {
	t.Helper()
	return startHolding(t, addr, n, also, 0)
}

// startHolding is startLoad with callers that hold a lock for as long as work
// takes before they extend it.
func startHolding(t *testing.T, addr string, n int, also accept, work time.Duration) *load {
	t.Helper()
	l := &load{stop: make(chan struct{}), work: work}
	for i := range n {
		c := dial(t, addr)
		l.callers.Go(func() { l.caller(c, fmt.Sprintf("load:%s:%d", addr, i), also) })
	}
	return l
}

func (l *load) caller(c *harness.Conn, name string, also accept) {
	for i := 0; ; i++ {
		select {
		case <-l.stop:
			return
		default:
		}
		if err := l.cycle(c, fmt.Sprintf("%s:%d", name, i), "token of "+name, also); err != nil {
			l.fault("%s: %v", name, err)
			return
		}
	}
}

// longOutage is longer than any test keeps the masters from a quorum.
const longOutage = 30 * time.Second

// cycle takes a lock through its life. A lock of unknown state is released by
// the caller until that is answered; one that was not granted is not its
// business.
func (l *load) cycle(c *harness.Conn, key, token string, also accept) error {
	for i, s := range cycle(key, token) {
		if i == extending {
			time.Sleep(l.work)
		}
		reply, err := l.do(c, s, also)
		if err != nil {
			return err
		}
		if reply == s.want {
			continue
		}
		if i == 0 && orNoQuorum(reply) {
			l.mu.Lock()
			l.undecided = append(l.undecided, s.args)
			l.mu.Unlock()
		}
		for begun := time.Now(); i > 0 && orNoQuorum(reply); {
			if time.Since(begun) > longOutage {
				return fmt.Errorf("%s could not be released for %v: %s", key, longOutage, reply)
			}
			// An earlier try may have worked: then this one says 0.
			if reply, err = l.do(c, step{release(key, token), ":1"}, orReleased); err != nil {
				return err
			}
		}
		return nil
	}
	return nil
}

// do sends one step and judges its reply.
func (l *load) do(c *harness.Conn, s step, also accept) (string, error) {
	start := time.Now()
	reply, err := c.Do(s.args...)
	l.measured(time.Since(start))
	if err == nil && reply != s.want && !also(reply) {
		l.fault("%.40q: got %s, want %s", s.args, reply, s.want)
	}
	return reply, err
}

func (l *load) measured(took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.latencies = append(l.latencies, took)
}

func (l *load) fault(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.faults = append(l.faults, fmt.Sprintf(format, args...))
}

// finish ends the load and reports wrong replies.
func (l *load) finish(t *testing.T) harness.Latencies {
	t.Helper()
	close(l.stop)
	l.callers.Wait()
	l.report(t)
	t.Log(summary(l.latencies))
	return l.latencies
}

// releaseUndecided releases the locks that a majority stored although their acquires got NOQUORUM.
// It reads the masters directly and leaves all other copies alone, so that the proxy must remove them.
func (l *load) releaseUndecided(t *testing.T, p *harness.Proxy, m masters) {
	t.Helper()
	for _, args := range l.undecided {
		key, token, copies := args[1], args[2], 0
		for _, r := range m {
			if do(t, r.Addr(), "GET", key) == fmt.Sprintf("%q", token) {
				copies++
			}
		}
		if copies > len(m)/2 {
			t.Logf("%s is held after NOQUORUM; its release answers %s", key, do(t, p.Addr, release(key, token)...))
		}
	}
}

func summary(l harness.Latencies) string {
	return fmt.Sprintf("%d operations, p50 %v, p99 %v, longest %v", len(l), l.Quantile(0.5), l.Quantile(0.99), l.Quantile(1))
}

// report shows the wrong replies.
func (l *load) report(t *testing.T) {
	t.Helper()
	for i, f := range l.faults {
		if i == 5 {
			t.Errorf("and %d more", len(l.faults)-i)
			break
		}
		t.Error(f)
	}
}
