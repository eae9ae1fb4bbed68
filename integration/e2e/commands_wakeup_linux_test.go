package e2e

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// Scripts that release a lock and wake a waiter through a list that expires in a second. The proxy
// runs the first one, which follows python-redis-lock, as a Redlock round and a separate push.
const (
	releaseWithSignal = `if redis.call('get', KEYS[1]) ~= ARGV[1] then return 1 end redis.call('del', KEYS[2])
		redis.call('lpush', KEYS[2], 1) redis.call('pexpire', KEYS[2], 1000) redis.call('del', KEYS[1]) return 0`
	releaseWithElement = `redis.call('rpush', KEYS[2], ARGV[1]) redis.call('pexpire', KEYS[2], 1000) redis.call('del', KEYS[1]) return 0`
)

// wakeupSite has a holder's proxy, and a waiters' proxy.
type wakeupSite struct {
	t                *testing.T
	masters          masters
	holder, waiters  *harness.Proxy
	announcements    *harness.Conn
	barrier          *harness.Conn
	holderToMasters  []*harness.Relay
	waitersToMasters []*harness.Relay
}

func startWakeupSite(t *testing.T) *wakeupSite {
	s := &wakeupSite{t: t, masters: startMasters(t, 3)}
	var addrs []string
	s.holderToMasters, addrs = relayed(t, s.masters)
	s.holder = startProxyOn(t, addrs)
	s.waitersToMasters, addrs = relayed(t, s.masters)
	s.waiters = startProxyOn(t, addrs)
	s.announcements, s.barrier = dial(t, s.masters[0].Addr()), dial(t, s.holder.Addr)
	on(t, s.announcements, "SSUBSCRIBE", "redlock-proxy:blocked")
	on(t, s.barrier, "SUBSCRIBE", "barrier")
	expect(t, dial(t, s.holder.Addr), "+OK", "SET", "lock", "1", "NX", "EX", "600")
	return s
}

// block returns a proxy's first blocked client once the holder's proxy knows of it.
func (s *wakeupSite) block(args ...string) *harness.Conn {
	c := s.send(args...)
	awaitAnnouncement(s.t, s.announcements)
	do(s.t, s.masters[0].Addr(), "PUBLISH", "barrier", "")
	nextReply(s.t, s.barrier)
	return c
}

func (s *wakeupSite) send(args ...string) *harness.Conn {
	c := dial(s.t, s.waiters.Addr)
	c.Queue(args...)
	if err := c.Flush(); err != nil {
		s.t.Fatal(err)
	}
	return c
}

func (s *wakeupSite) release(script string) {
	c := dial(s.t, s.holder.Addr)
	expect(s.t, c, ":0", "EVAL", script, "2", "lock", "list", "1")
	_ = c.Close()
}

func (s *wakeupSite) expectElement(c *harness.Conn) {
	s.t.Helper()
	if got := nextReply(s.t, c); !strings.HasPrefix(got, `["list" "1"`) {
		s.t.Errorf("the waiter got %s, want the element", got)
	}
}

func delayAll(relays []*harness.Relay, d time.Duration) {
	for _, r := range relays {
		r.Delay(d)
	}
}

func suspendProxy(t *testing.T, p *harness.Proxy) {
	t.Helper()
	t.Cleanup(p.Thaw)
	if err := p.Suspend(); err != nil {
		t.Fatal(err)
	}
}

func TestReleaseWakesAWaiterAfterItsProxyHasEnded(t *testing.T) {
	tier.Set(t, tier.Timing) // must block before the signal expires
	for name, tt := range map[string]struct {
		signal syscall.Signal
		known  bool
	}{"killed, with a known waiter": {syscall.SIGKILL, true}, "stopped, before the waiter blocks": {syscall.SIGTERM, false}} {
		t.Run(name, func(t *testing.T) {
			s := startWakeupSite(t)
			var waiter *harness.Conn
			if tt.known {
				waiter = s.block("BLPOP", "list", "0")
			}
			delayAll(s.holderToMasters, 200*time.Millisecond)
			s.release(releaseWithSignal)
			if s.holder.Signal(tt.signal); !tt.known {
				waiter = s.send("BLPOP", "list", "0")
			}
			s.expectElement(waiter)
		})
	}
}

// Other messages keep the connections to the masters busy.
func TestMessageOfAReleaseSurvivesItsProxy(t *testing.T) {
	tier.Set(t, tier.Timing) // must kill between two answers
	for name, script := range map[string]string{
		"string lock": `if redis.call('get', KEYS[1]) == '1' then redis.call('del', KEYS[1]) redis.call('publish', 'released', 'm') end return 0`,
		"no key":      `redis.call('publish', 'released', 'm') return 0`,
		"extension":   `if redis.call('get', KEYS[1]) == '1' then redis.call('pexpire', KEYS[1], 900000) redis.call('publish', 'released', 'm') end return 0`,
		"two keys":    `if redis.call('get', KEYS[1]) == '1' then redis.call('del', KEYS[1], KEYS[2]) redis.call('publish', 'released', 'm') end return 0`,
		"register":    `redis.call('hset', KEYS[2], 'f', 1) redis.call('del', KEYS[2]) redis.call('publish', 'released', 'm') return 0`,
	} {
		t.Run(name, func(t *testing.T) {
			s := startWakeupSite(t)
			subscriber, other := s.send("SUBSCRIBE", "released"), dial(t, s.holder.Addr)
			nextReply(t, subscriber)
			delayAll(s.holderToMasters, 100*time.Millisecond)
			var publishing sync.WaitGroup
			defer publishing.Wait()
			publishing.Go(func() {
				for other.Queue("PUBLISH", "noise", ""); other.Flush() == nil; other.Queue("PUBLISH", "noise", "") {
					time.Sleep(5 * time.Millisecond)
				}
			})
			time.Sleep(50 * time.Millisecond) // so that the release ends between two answers
			s.release(script)
			s.holder.Kill()
			expectNext(t, subscriber, `["message" "released" "m"]`)
		})
	}
}

func TestElementOutlivesItsTTLForAStalledWaiter(t *testing.T) {
	tier.Set(t, tier.Timing) // a stall must end before the element expires
	pipeline := func(push ...string) func(*wakeupSite) {
		return func(s *wakeupSite) {
			c := dial(s.t, s.holder.Addr)
			expect(s.t, c, ":1", push...)
			expect(s.t, c, ":1", "PEXPIRE", "list", "1000")
		}
	}
	for name, tt := range map[string]struct {
		pop  string
		push func(*wakeupSite)
	}{
		"signal":      {"BLPOP", func(s *wakeupSite) { s.release(releaseWithSignal) }},
		"transaction": {"BRPOP", func(s *wakeupSite) { s.release(releaseWithElement) }},
		"list":        {"BLPOP", pipeline("RPUSH", "list", "1")},
		"sorted set":  {"BZPOPMIN", pipeline("ZADD", "list", "5", "1")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startWakeupSite(t)
			waiter := s.block(tt.pop, "list", "0")
			suspendProxy(t, s.waiters)
			tt.push(s)
			time.Sleep(2 * time.Second)
			s.waiters.Thaw()
			s.expectElement(waiter)
		})
	}
}

// The stalled proxy's client loses its place in the queue, but it still waits.
func TestOvertakenWaiterOfAStalledProxyIsWoken(t *testing.T) {
	tier.Set(t, tier.Timing) // a stall must end before the element expires
	s := startWakeupSite(t)
	waiter, c := s.block("BLPOP", "list", "0"), dial(t, s.holder.Addr)
	suspendProxy(t, s.waiters)
	s.release(releaseWithSignal)
	expect(t, c, `["list" "1"]`, "BLPOP", "list", "0")
	expect(t, c, "*-1", "BLPOP", "list", "1.1") // its announcements make the proxy forget old ones
	do(t, s.masters[0].Addr(), "SPUBLISH", "redlock-proxy:blocked", "third 0 list 0 list")
	expect(t, c, "+OK", "SET", "lock", "1", "NX", "EX", "600")
	s.release(releaseWithSignal)
	time.Sleep(2 * time.Second)
	s.waiters.Thaw()
	s.expectElement(waiter)
}

const errStalled = "-UNAVAILABLE NOQUORUM the proxy stalled"

// stallPastASignal blocks two clients, and suspends their proxy until their element has expired.
func (s *wakeupSite) stallPastASignal() (waiters []*harness.Conn) {
	waiters = []*harness.Conn{s.block("BLPOP", "list", "0"), s.send("BLPOP", "list", "0")}
	awaitTextInReply(s.t, s.waiters.Addr, "blocked_clients:2", "INFO", "clients")
	suspendProxy(s.t, s.waiters)
	s.release(releaseWithSignal)
	awaitReplyWithin(s.t, 15*time.Second, ":0", s.holder.Addr, "EXISTS", "list")
	return waiters
}

func TestWaitersGetAnErrorAfterALongStall(t *testing.T) {
	tier.Set(t, tier.Variants)
	s := startWakeupSite(t)
	waiters := s.stallPastASignal()
	s.waiters.Thaw()
	for _, c := range waiters {
		if got := nextReply(t, c); !strings.HasPrefix(got, errStalled) {
			t.Errorf("got %s, want an error", got)
		}
	}
}

// python-redis-lock raises an error that Redis would never give it. Its waiters need none, because
// the proxy polls their locks.
func TestLockWaitersOutlastALongStall(t *testing.T) {
	tier.Set(t, tier.Variants)
	s := startWakeupSite(t)
	holder := dial(t, s.holder.Addr)
	waiters := map[string]*harness.Conn{}
	for _, name := range []string{"early", "late"} {
		expect(t, holder, "+OK", "SET", "lock:"+name, "1", "NX", "EX", "600")
		waiters[name] = s.send("BLPOP", "lock-signal:"+name, "0")
	}
	unlock := func(name string) {
		expect(t, holder, ":0", "EVAL", releaseWithSignal, "2", "lock:"+name, "lock-signal:"+name, "1")
	}
	awaitTextInReply(t, s.waiters.Addr, "blocked_clients:2", "INFO", "clients")

	suspendProxy(t, s.waiters)
	unlock("early")
	time.Sleep(11 * time.Second) // longer than any element is kept for a waiter
	expect(t, holder, ":0", "EXISTS", "lock-signal:early")
	s.waiters.Thaw()

	wantReply(t, "the waiter whose signal has expired", waiters["early"], `["lock-signal:early" "1"]`)
	awaitTextInReply(t, s.waiters.Addr, "blocked_clients:1", "INFO", "clients")
	unlock("late")
	wantReply(t, "the waiter whose lock was still held", waiters["late"], `["lock-signal:late" "1"]`)
}

func awaitReplyWithin(t *testing.T, timeout time.Duration, want, addr string, args ...string) {
	t.Helper()
	eventually(t, timeout, func() error {
		if got := do(t, addr, args...); got != want {
			return fmt.Errorf("%q: got %s, want %s", args, got, want)
		}
		return nil
	})
}

func TestWaiterThatLeavesPassesTheSignalOn(t *testing.T) {
	tier.Set(t, tier.Timing) // must close during a pop
	s := startWakeupSite(t)
	first, second := s.block("BLPOP", "list", "0"), s.send("BLPOP", "list", "0")
	awaitTextInReply(t, s.waiters.Addr, "blocked_clients:2", "INFO", "clients")
	pushes := dial(t, s.masters[0].Addr())
	on(t, pushes, "SSUBSCRIBE", "redlock-proxy:pushed")
	delayAll(s.waitersToMasters, 100*time.Millisecond)
	s.release(releaseWithSignal)
	nextReply(t, pushes)
	time.Sleep(250 * time.Millisecond) // the pop runs from 100 to 500 ms after the push
	_ = first.Close()
	s.expectElement(second)
}

func TestReleaseWithoutAWaiterKeepsItsTTLAndRounds(t *testing.T) {
	tier.Set(t, tier.Timing) // counts round trips by their time
	s := startWakeupSite(t)
	const roundTrip = 200 * time.Millisecond
	s.release(releaseWithSignal) // loads the scripts
	c := dial(t, s.holder.Addr)
	// The first round on a link that has just slowed down can need another, to check the master's identity.
	delayAll(s.holderToMasters, roundTrip/2)
	expect(t, c, "+OK", "SET", "other", "1", "NX", "EX", "600")
	began := time.Now()
	expect(t, c, ":0", "EVAL", releaseWithSignal, "2", "other", "signal", "1")
	if rounds := time.Since(began) / roundTrip; rounds != 1 {
		t.Errorf("the release took %d round trips, want 1", rounds)
	}
	if got := on(t, c, "TTL", "signal"); !slices.Contains([]string{":0", ":1"}, got) {
		t.Errorf("got the TTL %s, want at most a second", got)
	}
}
