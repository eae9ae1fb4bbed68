package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// blockedSite is two proxies on one master, which delivers messages in the order of their publication.
type blockedSite struct {
	t             *testing.T
	masters       masters
	master        *harness.Conn
	proxies       [2]*harness.Proxy
	subscribers   [2]*harness.Conn
	announcements *harness.Conn
}

func startBlockedSite(t *testing.T) *blockedSite {
	m := startMasters(t, 1)
	s := &blockedSite{t: t, masters: m, master: dial(t, m[0].Addr()), announcements: dial(t, m[0].Addr())}
	on(t, s.announcements, "SSUBSCRIBE", "redlock-proxy:blocked")
	for i := range s.proxies {
		s.start(i)
	}
	return s
}

func (s *blockedSite) start(proxy int) {
	s.proxies[proxy] = startProxy(s.t, s.masters)
	s.subscribers[proxy] = dial(s.t, s.proxies[proxy].Addr)
	on(s.t, s.subscribers[proxy], "SUBSCRIBE", "barrier")
}

func nextReply(t *testing.T, c *harness.Conn) string {
	t.Helper()
	reply, err := c.Read()
	if err != nil {
		t.Fatal(err)
	}
	return reply
}

// newProxysQuestion ends the message in which a proxy asks for all announcements.
const newProxysQuestion = `"?"]`

// awaitAnnouncement reads the channel of blocked clients up to its next announcement.
func awaitAnnouncement(t *testing.T, announcements *harness.Conn) {
	t.Helper()
	for strings.HasSuffix(nextReply(t, announcements), newProxysQuestion) {
	}
}

// block returns a proxy's first blocked client, once both proxies know of it.
func (s *blockedSite) block(proxy int) *harness.Conn {
	c := dial(s.t, s.proxies[proxy].Addr)
	c.Queue("BLPOP", "a list", "0")
	if err := c.Flush(); err != nil {
		s.t.Fatal(err)
	}
	awaitAnnouncement(s.t, s.announcements)
	on(s.t, s.master, "PUBLISH", "barrier", fmt.Sprint(proxy))
	for _, subscriber := range s.subscribers {
		nextReply(s.t, subscriber)
	}
	return c
}

// blockedPatience is the least time for which an element is left to another proxy's client.
const blockedPatience = 200 * time.Millisecond

func TestBlockedClientsAreServedInOrderAcrossProxies(t *testing.T) {
	s := startBlockedSite(t)
	older, younger, pusher := s.block(0), s.block(1), dial(t, s.proxies[1].Addr)
	began := time.Now()
	expect(t, pusher, ":3", "RPUSH", "a list", "1", "2", "3")
	last := on(t, pusher, "BLPOP", "a list", "0")
	got, want := nextReply(t, older)+nextReply(t, younger)+last, `["a list" "1"]["a list" "2"]["a list" "3"]`
	if took := time.Since(began); got != want && took < blockedPatience { // a stalled proxy may be overtaken
		t.Errorf("got %s after %v, want %s", got, took, want)
	}
}

func TestNewProxyRespectsOlderBlockedClients(t *testing.T) {
	s := startBlockedSite(t)
	older := s.block(0)
	s.proxies[1].Kill()
	s.start(1)
	expectPart(t, nextReply(t, s.announcements), newProxysQuestion)
	awaitAnnouncement(t, s.announcements)
	younger, began := s.block(1), time.Now()
	expect(t, dial(t, s.proxies[1].Addr), ":2", "RPUSH", "a list", "1", "2")
	got, want := nextReply(t, older)+nextReply(t, younger), `["a list" "1"]["a list" "2"]`
	if took := time.Since(began); got != want && took < blockedPatience { // a stalled proxy may be overtaken
		t.Errorf("got %s after %v, want %s", got, took, want)
	}
}

func TestBlockedClientOfADeadProxyOnlyDelaysOthers(t *testing.T) {
	for _, blocked := range []bool{true, false} {
		t.Run(fmt.Sprint("blocked before the push: ", blocked), func(t *testing.T) {
			s := startBlockedSite(t)
			s.block(0)
			pop := func() string { return do(t, s.proxies[1].Addr, "BLPOP", "a list", "0.001") }
			if blocked {
				younger := s.block(1)
				pop = func() string { return nextReply(t, younger) }
			}
			s.proxies[0].Kill()
			began := time.Now()
			do(t, s.proxies[1].Addr, "RPUSH", "a list", "1")
			if got := pop(); got != `["a list" "1"]` || time.Since(began) < blockedPatience {
				t.Errorf("got %s after %v, want the element after at least %v", got, time.Since(began), blockedPatience)
			}
		})
	}
}

// Release 0.5.0 announces nothing. Its first try takes five commands on a master, and each poll six.
func TestIdleBlockedClientCostsNoMoreThanItsPolls(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 1)
	c, monitor := dial(t, startProxy(t, m).Addr), dial(t, m[0].Addr())
	on(t, c, "INCR", "loads the script")
	expect(t, monitor, "+OK", "MONITOR")
	for polls, timeout := range map[int]string{1: "0.2", 3: "2.2"} {
		key := fmt.Sprint("idle", polls)
		on(t, c, "BLPOP", key, timeout)
		on(t, c, "PUBLISH", "end of the wait", key)
		got, limit := commandsOfWait(t, monitor, key), 5+6*polls
		if t.Logf("BLPOP for %s s: %d commands", timeout, got); got == 0 || got > limit {
			t.Errorf("BLPOP for %s s took %d commands on the master, want at most %d", timeout, got, limit)
		}
	}
}

// commandsOfWait counts the announcements and register steps on a key, with the commands of their
// scripts, until the wait has ended and no announcement stands. The scrub's EVAL does not count.
func commandsOfWait(t *testing.T, monitor *harness.Conn, key string) (n int) {
	for counts, ended, announced := false, false, false; !ended || announced; {
		line := nextReply(t, monitor)
		is := func(command string) bool { return strings.Contains(line, command) && strings.Contains(line, key) }
		if !strings.Contains(line, " lua] ") {
			counts = is("EVALSHA") || is("SPUBLISH")
		}
		if ended = ended || is("end of the wait"); is("SPUBLISH") {
			announced = !is(" 0 list ")
		}
		if counts {
			n++
		}
	}
	return n
}
