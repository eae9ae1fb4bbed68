package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// padded is the TTL that masters are to store for a client's: longer by 10 ms
// for drift, the 50 ms in which it may be granted, and
// 2 ms. All in milliseconds.
func padded(ttl int64) int64 {
	return ttl + 10 + 50 + 2
}

func TestStoredTTLIsTheClientsPlusItsPadding(t *testing.T) {
	m := startMasters(t, 3)
	p := startProxy(t, m)
	c := dial(t, p.Addr)
	for _, ttl := range []int64{20_000, 30_000, 86_400_000, 31_557_600_000_000} {
		key := fmt.Sprint("ttl:", ttl)
		for _, args := range [][]string{
			acquire(key, "t", fmt.Sprint(ttl)),
			extend(key, "t", fmt.Sprint(ttl)),
			{"PEXPIRE", key, fmt.Sprint(ttl)},
			{"SET", key, "t", "PX", fmt.Sprint(ttl)},
		} {
			start := time.Now()
			if got := on(t, c, args...); got != "+OK" && got != ":1" {
				t.Fatalf("%.30q: got %s", args, got)
			}
			shown := number(t, on(t, c, "PTTL", key))
			eventually(t, soon, func() error { return checkStored(t, m, key, ttl, start) })
			if shown > ttl || shown < ttl-time.Since(start).Milliseconds()-3 { // so much may the masters' clocks be off
				t.Errorf("%s %d: PTTL through the proxy is %d", args[0], ttl, shown)
			}
		}
	}
}

// checkStored compares the TTL on all masters; a straggler may not have it yet.
func checkStored(t *testing.T, m masters, key string, ttl int64, start time.Time) error {
	for _, r := range m {
		got := pttl(t, r, 0, key)
		// A millisecond of rounding; the drift may be rounded up.
		high, low := padded(ttl)+1, padded(ttl)-time.Since(start).Milliseconds()-1
		if got > high || got < low {
			return fmt.Errorf("master %s stores a TTL of %d ms for one of %d, want %d to %d", r.Addr(), got, ttl, low, high)
		}
	}
	return nil
}

// number is the value of an integer reply.
func number(t *testing.T, reply string) int64 {
	t.Helper()
	n, err := strconv.ParseInt(strings.TrimPrefix(reply, ":"), 10, 64)
	if err != nil {
		t.Fatalf("got %s, want an integer", reply)
	}
	return n
}

// TestNoKeyWithoutATTL: every way of leaving it out stores the default
// (pitfall 18). That nothing is left without an expiry on the masters is
// checked at the end of every test.
func TestNoKeyWithoutATTL(t *testing.T) {
	m := startMasters(t, 3)
	p := startProxy(t, m, "--default-ttl", "1h")
	c := dial(t, p.Addr)
	const hour = 3_600_000
	for i, args := range [][]string{
		{"SET", "0", "t", "NX"},
		{"SETNX", "1", "t"},
		{"SET", "2", "t"},
		{"EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1", "3", "t"},
		{"EVAL", "return redis.call('SETNX', KEYS[1], ARGV[1])", "1", "4", "t"},
	} {
		if got := on(t, c, args...); got != "+OK" && got != ":1" {
			t.Errorf("%q: got %s", args, got)
			continue
		}
		if got := number(t, on(t, c, "PTTL", strconv.Itoa(i))); got > hour || got < hour-10_000 {
			t.Errorf("%q: PTTL is %d, want the default of an hour", args, got)
		}
	}
	waitLog(t, p, "default-ttl")
}

// TestALockWithoutATTLHasNone, as on one Redis, until it is given one.
func TestALockWithoutATTLHasNone(t *testing.T) {
	p := startProxy(t, startMasters(t, 3))
	c := dial(t, p.Addr)
	for _, step := range []struct{ command, want string }{
		{"SET k t NX", "+OK"}, {"TTL k", ":-1"}, {"PTTL k", ":-1"}, {"EXPIRETIME k", ":-1"}, {"PERSIST k", ":0"}, {"EXPIRE k 100 XX", ":0"},
		{"SET k u NX", "$-1"}, {"EXPIRE k 100", ":1"}, {"EXPIRE k 70 GT", ":0"}, {"EXPIRE k 102 LT", ":0"},
		{"PERSIST k", ":1"}, {"TTL k", ":-1"}, {"DEL k", ":1"}, {"SETNX k u", ":1"},
	} {
		if got := on(t, c, strings.Fields(step.command)...); got != step.want {
			t.Errorf("%s: got %s, want %s", step.command, got, step.want)
		}
	}
}

func TestMaxTTL(t *testing.T) {
	c := dial(t, startProxy(t, startMasters(t, 3), "--max-ttl", "1m", "--default-ttl", "1m").Addr)
	expect(t, c, "+OK", acquire("k", "t", "60000")...)
	if got := on(t, c, acquire("long", "t", "60001")...); !strings.HasPrefix(got, "-ERR ") {
		t.Errorf("a TTL above --max-ttl: got %s, want an error", got)
	}
	expect(t, c, "$-1", "GET", "long")
}

// TestALockIsFreeWhenItsTimeIsOver: whoever sleeps for the TTL and tries once gets it,
// whatever proxy he asks.
func TestALockIsFreeWhenItsTimeIsOver(t *testing.T) {
	m := startMasters(t, 3)
	p, other := startProxy(t, m), startProxy(t, m)
	c, d := dial(t, p.Addr), dial(t, other.Addr)
	for i, ttl := range []int{20, 100, 300, 1000, 2000} {
		key := strconv.Itoa(i)
		expect(t, c, "+OK", acquire(key, "a", strconv.Itoa(ttl))...)
		time.Sleep(time.Duration(ttl) * time.Millisecond)
		expect(t, []*harness.Conn{c, d}[i%2], "+OK", acquire(key, "b", strconv.Itoa(ttl))...)
		time.Sleep(time.Duration(ttl) * time.Millisecond)
		expect(t, []*harness.Conn{d, c}[i%2], "+OK", acquire(key, "c", lockTTL)...)
		expect(t, c, "$-1", acquire(key, "d", lockTTL)...)
	}
}

// TestWhoComesTooLateHoldsNothing: some milliseconds after its end, a lock is gone for its
// holder, too.
func TestWhoComesTooLateHoldsNothing(t *testing.T) {
	forEachTarget(t, func(t *testing.T, addr string) {
		c := dial(t, addr)
		for i, command := range [][]string{release("0", "a"), extend("1", "a", lockTTL), release("2", "a")} {
			key := strconv.Itoa(i)
			expect(t, c, "+OK", acquire(key, "a", "100")...)
			time.Sleep(105 * time.Millisecond)
			expect(t, c, ":0", command...)
			expect(t, c, "+OK", acquire(key, "b", lockTTL)...)
		}
	})
}

// TestALockLapses on the proxy when its TTL is over, and not earlier.
func TestALockLapses(t *testing.T) {
	forEachTarget(t, func(t *testing.T, addr string) {
		c := dial(t, addr)
		const ttl = 300 * time.Millisecond
		start := time.Now()
		expect(t, c, "+OK", acquire("k", "a", strconv.FormatInt(ttl.Milliseconds(), 10))...)
		eventually(t, soon, func() error {
			if got := on(t, c, acquire("k", "b", lockTTL)...); got != "+OK" {
				return fmt.Errorf("acquire: %s", got)
			}
			return nil
		})
		if took := time.Since(start); took < ttl {
			t.Errorf("the lock lapsed after %v, want at least %v", took, ttl)
		}
		expect(t, c, ":0", release("k", "a")...)
		expect(t, c, ":1", release("k", "b")...)
	})
}
