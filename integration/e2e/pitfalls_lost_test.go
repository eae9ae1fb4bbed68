package e2e

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// executed is how often a master has executed a command since its start,
// whoever sent it.
func executed(t *testing.T, r *harness.Redis, command string) int {
	t.Helper()
	stats := strings.ReplaceAll(do(t, r.Addr(), "INFO", "commandstats"), `\r\n`, "\n")
	found := regexp.MustCompile(`cmdstat_` + command + `:calls=(\d+),`).FindStringSubmatch(stats)
	if found == nil {
		return 0
	}
	n, err := strconv.Atoi(found[1])
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// countSets returns a function that tells how many SETs of keys with a prefix a master has
// executed from now on. The proxy's own keys do not count.
func countSets(t *testing.T, r *harness.Redis, prefix string) func() int {
	t.Helper()
	monitor, n := dial(t, r.Addr()), 0
	expect(t, monitor, "+OK", "MONITOR")
	return func() int {
		t.Helper()
		do(t, r.Addr(), "ECHO", "counted")
		for {
			switch line, err := monitor.ReadLine(); {
			case err != nil:
				t.Fatal(err)
			case strings.Contains(line, `"ECHO" "counted"`):
				return n
			case strings.Contains(line, `"SET" "`+prefix):
				n++
			}
		}
	}
}

// TestALostReplyIsUnknown: of three masters one answers an acquire, one
// executes it but its reply gets lost, and one never gets it. The client gets an
// error, nothing is sent a second time, and the locks, which have a majority, stay until
// the client releases them (pitfalls 13 and 14).
func TestALostReplyIsUnknown(t *testing.T) {
	for _, cut := range []bool{false, true} {
		t.Run(fmt.Sprintf("connections end: %v", cut), func(t *testing.T) {
			m := startMasters(t, 3)
			relays, addrs := relayed(t, m)
			// Without grant IDs each acquire is one SET on a master, which can be counted.
			p := startProxyOn(t, addrs, "--unique-tokens", "*")
			c := dial(t, p.Addr)
			const locks = 20
			expect(t, c, "+OK", acquire("before", "mine", lockTTL)...)
			expect(t, c, ":1", release("before", "mine")...)
			m.waitEmpty(t, soon)
			first, second := countSets(t, m[0], "lost:"), countSets(t, m[1], "lost:")
			relays[0].LoseReplies(true)
			relays[1].Lose(true)
			failed := make(chan struct{})
			go func() { defer close(failed); acquireInVain(t, c, locks) }()
			eventually(t, soon, func() error {
				if first() == 0 {
					return errors.New("the first master has executed nothing")
				}
				return nil
			})
			if cut {
				relays[0].Cut()
				relays[1].Cut()
			}
			<-failed
			if n := first(); n > locks {
				t.Errorf("the first master executed %d SETs for %d acquires", n, locks)
			}
			if n := second(); n > 0 {
				t.Errorf("the second master executed %d SETs of acquires that had failed", n)
			}
			relays[0].LoseReplies(false)
			relays[1].Lose(false)
			for _, addr := range addrs {
				waitVotes(t, p, addr, 1, soon)
			}
			expect(t, c, `"mine"`, "GET", "lost:0")
			for i := range locks {
				if got, err := c.Do(release(fmt.Sprint("lost:", i), "mine")...); err != nil || got != ":1" && got != ":0" {
					t.Errorf("release %d: got %s, %v", i, got, err)
				}
			}
			m.waitEmpty(t, soon)
			expect(t, c, "+OK", acquire("after", "mine", lockTTL)...)
			expect(t, c, ":1", release("after", "mine")...)
		})
	}
}

// TestALostGrantIsReleased: a majority executed an acquire and the replies got
// lost, so its client was told that nobody knows. A copy that has a majority is
// not taken away, as it may be somebody's lock; the client's own release, which
// it sends if it does not know, frees it everywhere (pitfalls 13 and 14).
func TestALostGrantIsReleased(t *testing.T) {
	m := startMasters(t, 3)
	relays, addrs := relayed(t, m)
	c := dial(t, startProxyOn(t, addrs).Addr)
	relays[0].LoseReplies(true)
	relays[1].LoseReplies(true)
	acquireInVain(t, c, 1)
	relays[0].LoseReplies(false)
	relays[1].LoseReplies(false)
	eventually(t, soon, func() error { // their connections are lost first
		if got := on(t, c, "GET", "lost:0"); got != `"mine"` {
			return fmt.Errorf("GET: %s", got)
		}
		return nil
	})
	expect(t, c, ":1", release("lost:0", "mine")...)
	expect(t, c, ":0", release("lost:0", "mine")...)
	m.waitEmpty(t, soon)
}

// acquireInVain sends acquires that no quorum answers.
func acquireInVain(t *testing.T, c *harness.Conn, locks int) {
	t.Helper()
	for i := range locks {
		c.Queue(acquire(fmt.Sprint("lost:", i), "mine", lockTTL)...)
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	for range locks {
		if got, err := c.Read(); err != nil || !orNoQuorum(got) {
			t.Errorf("acquire: got %s, error %v, want -UNAVAILABLE NOQUORUM …", got, err)
		}
	}
}

// TestAReleaseReachesAMasterThatWasAway: it could not be told of the release,
// its connection is lost, and it is told when there is a new one (pitfall 14).
func TestAReleaseReachesAMasterThatWasAway(t *testing.T) {
	m := startMasters(t, 3)
	relays, addrs := relayed(t, m)
	p := startProxyOn(t, addrs)
	c := dial(t, p.Addr)
	const locks = 50
	for i := range locks {
		expect(t, c, "+OK", acquire(fmt.Sprint("held:", i), "mine", lockTTL)...)
	}
	waitHeld(t, m, fmt.Sprint("held:", locks-1), "mine")
	relays[2].Lose(true)
	for i := range locks {
		expect(t, c, ":1", release(fmt.Sprint("held:", i), "mine")...)
		expect(t, c, ":0", release(fmt.Sprint("held:", i), "mine")...)
	}
	waitVotes(t, p, addrs[2], 0, soon)
	if n := len(keysOf(t, m[2], 0)); n != locks {
		t.Errorf("the master that is away holds %d locks, want %d: this tests something else", n, locks)
	}
	relays[2].Lose(false)
	waitVotes(t, p, addrs[2], 1, soon)
	m.waitEmpty(t, soon)
}

// TestAReleaseThatIsSentAgain: the reply to the first one got lost, with the
// client's connection or with the proxy. The second one says 0 if the first was
// executed, and neither touches the lock of whoever has it then (pitfalls 16
// and 17).
func TestAReleaseThatIsSentAgain(t *testing.T) {
	for _, test := range []struct {
		name string
		slow bool // two masters have it, and do not answer yet
		lose func(*testing.T, *harness.Proxy, *harness.Conn)
	}{
		{"the client's connection is lost", false, func(t *testing.T, _ *harness.Proxy, c *harness.Conn) { reset(t, c) }},
		{"the client's connection is lost early", true, func(t *testing.T, _ *harness.Proxy, c *harness.Conn) { reset(t, c) }},
		{"the proxy is killed", false, func(_ *testing.T, p *harness.Proxy, _ *harness.Conn) { p.Kill() }},
	} {
		t.Run(test.name, func(t *testing.T) {
			m := startMasters(t, 3)
			next := startProxy(t, m)
			for i := range 2 {
				first := startProxy(t, m)
				key := fmt.Sprint("again:", i)
				c := dial(t, first.Addr)
				expect(t, c, "+OK", acquire(key, "mine", lockTTL)...)
				waitHeld(t, m, key, "mine")
				executed := m
				if test.slow {
					executed = m[2:]
					m[0].Freeze()
					m[1].Freeze()
				}
				c.Queue(release(key, "mine")...)
				if err := c.Flush(); err != nil {
					t.Fatal(err)
				}
				executed.waitEmpty(t, soon)
				test.lose(t, first, c)
				m[0].Thaw()
				m[1].Thaw()
				m.waitEmpty(t, soon)
				again := dial(t, next.Addr)
				expect(t, again, ":0", release(key, "mine")...)
				expect(t, again, "+OK", acquire(key, "rival", lockTTL)...)
				expect(t, again, ":0", release(key, "mine")...)
				expect(t, again, `"rival"`, "GET", key)
				expect(t, again, ":1", release(key, "rival")...)
				first.Kill()
			}
		})
	}
}

// TestAnExpiredLockIsReleasedAtOnce: with 0 and in one round, whether it is
// free or somebody else has it (pitfall 26).
func TestAnExpiredLockIsReleasedAtOnce(t *testing.T) {
	forEachTarget(t, func(t *testing.T, addr string) {
		c := dial(t, addr)
		expect(t, c, "+OK", acquire("free", "mine", "50")...)
		expect(t, c, "+OK", acquire("taken", "mine", "50")...)
		eventually(t, soon, func() error {
			if got := on(t, c, acquire("taken", "rival", lockTTL)...); got != "+OK" {
				return fmt.Errorf("acquire: %s", got)
			}
			return nil
		})
		eventually(t, soon, func() error {
			if got := on(t, c, "EXISTS", "free"); got != ":0" {
				return fmt.Errorf("EXISTS: %s", got)
			}
			return nil
		})
		before := roundsOf(t, c)
		const times = 20
		for range times {
			expect(t, c, ":0", release("free", "mine")...)
			expect(t, c, ":0", release("taken", "mine")...)
			expect(t, c, ":0", extend("free", "mine", lockTTL)...)
			expect(t, c, ":0", extend("taken", "mine", lockTTL)...)
		}
		// A few extra rounds are possible while expired copies remain. Retrying one command would add times rounds.
		if got := roundsOf(t, c) - before; got >= 5*times {
			t.Errorf("%d releases and extends took %d rounds, want one each", 4*times, got)
		}
		expect(t, c, `"rival"`, "GET", "taken")
	})
}

// roundsOf returns how many rounds a proxy has sent to its masters. A plain Redis has sent none.
func roundsOf(t *testing.T, c *harness.Conn) int64 {
	t.Helper()
	info := on(t, c, "INFO", "redlock")
	if info == `""` {
		return 0
	}
	_, rest, _ := strings.Cut(info, `\nrounds:`)
	rounds, _, _ := strings.Cut(rest, `\r`)
	return number(t, rounds)
}

// TestNothingStaysBehindAfterALongStop: a master is stopped under load until its
// connection is given up. When it goes on it executes what it was sent before,
// of locks that were released long ago (pitfalls 14 and 15).
func TestNothingStaysBehindAfterALongStop(t *testing.T) {
	m := startMasters(t, 3)
	p := startProxy(t, m)
	load := startLoad(t, p.Addr, 8, nothingElse)
	for range 2 {
		time.Sleep(200 * time.Millisecond)
		m[1].Freeze()
		waitVotes(t, p, m[1].Addr(), 0, soon)
		time.Sleep(300 * time.Millisecond)
		m[1].Thaw()
		waitVotes(t, p, m[1].Addr(), 1, soon)
	}
	load.finish(t)
	m.waitReleased(t, p)
}
