package proxy

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/internal/testenv"
	"redlock-proxy/redlock/pubsub"
)

// blockedOn returns a new client that has sent a blocking command.
func blockedOn(t *testing.T, s *Server, command string) *keeper {
	c := newKeeper(t, s)
	c.send(command)
	time.Sleep(10 * time.Millisecond)
	return c
}

// expect checks the next replies, given on one line.
func (k *keeper) expect(want string) {
	k.t.Helper()
	got := k.receive()
	for got != want && strings.HasPrefix(want, got) {
		got += " " + k.receive()
	}
	if got != want {
		k.t.Errorf("got %q, want %q", got, want)
	}
}

// blockStory is keepStory, and lets abandoned commands end.
func blockStory(t *testing.T, f func(t *testing.T, s *Server)) {
	keepStory(t, func(t *testing.T, s *Server) {
		t.Cleanup(func() { time.Sleep(2 * lookAgain) })
		f(t, s)
	})
}

func TestBlockedClientsAreServedInOrder(t *testing.T) {
	blockStory(t, func(t *testing.T, s *Server) {
		blockedOn(t, s, "BZPOPMIN q 0") // waits for another type
		gone := blockedOn(t, s, "BLPOP q 0")
		var waiters []*keeper
		for i := range 8 {
			waiters = append(waiters, blockedOn(t, s, []string{"BLPOP q 0", "BLPOP other q q 0"}[i%2]))
		}
		_ = gone.Close()
		synctest.Wait()
		began := time.Now()
		late := blockedOn(t, s, "RPUSH q 0 1 2 3 4 5 6 7 8\r\nBLPOP q 0.001")
		late.expect(":9 *2 $1 q $1 8")
		for i, c := range waiters {
			c.expect(fmt.Sprint("*2 $1 q $1 ", i))
		}
		if took := time.Since(began); took > lookAgain/2 {
			t.Errorf("served after %v: a wake-up was lost", took)
		}
	})
}

// The element arrives so late that the timeout ends while it is still left to a dead proxy's client.
func TestPopTimesOutOnlyOnAnEmptyList(t *testing.T) {
	blockStory(t, func(t *testing.T, s *Server) {
		announcements := pubsub.Topic{Name: "redlock-proxy:blocked", Shard: true}
		s.cfg.Locks.Bus().Publish(announcements, fmt.Sprintf("dead %d list 0 q", time.Minute), nil)
		began := time.Now()
		first, second, third := blockedOn(t, s, "BLPOP q 1"), blockedOn(t, s, "BLPOP other q 0.97"), blockedOn(t, s, "BLPOP q 1")
		time.Sleep(time.Until(began.Add(900 * time.Millisecond)))
		newKeeper(t, s).say("RPUSH q a b", ":2")
		first.expect("*2 $1 q $1 a")
		second.expect("*2 $1 q $1 b")
		third.expect("*-1")
		if took := time.Since(began); took > 1200*time.Millisecond {
			t.Errorf("the last pop timed out after %v, want about a second", took)
		}
	})
}

func TestBlockedClientIgnoresKeyOfAnotherType(t *testing.T) {
	blockStory(t, func(t *testing.T, s *Server) {
		waiter, other := blockedOn(t, s, "BLPOP q 0"), newKeeper(t, s)
		other.say("SET q text EX 60", "+OK")
		time.Sleep(2 * lookAgain)
		other.say("BLPOP q 0", "-WRONGTYPE Operation against a key holding the wrong kind of value")
		other.say("DEL q", ":1")
		other.say("RPUSH q a", ":1")
		waiter.expect("*2 $1 q $1 a")
	})
}

func TestBlockedMoveFailsOnWrongDestination(t *testing.T) {
	blockStory(t, func(t *testing.T, s *Server) {
		mover, next, other := blockedOn(t, s, "BRPOPLPUSH q {q}n 0"), blockedOn(t, s, "BLPOP q 0"), newKeeper(t, s)
		other.say("INCR {q}n", ":1")
		other.say("RPUSH q a", ":1")
		mover.expect("-WRONGTYPE Operation against a key holding the wrong kind of value")
		next.expect("*2 $1 q $1 a")
	})
}

func TestBlockingCommandKeepsPipelineOrder(t *testing.T) {
	blockStory(t, func(t *testing.T, s *Server) {
		blockedOn(t, s, "RPUSH q a\r\nRPUSH q b\r\nBRPOP q 0\r\nLLEN q").expect(":1 :2 *2 $1 q $1 b :1")
		blockedOn(t, s, "BLPOP r 1\r\nRPUSH r a").expect("*-1 :1")
	})
}

func TestClientUnblock(t *testing.T) {
	blockStory(t, func(t *testing.T, s *Server) {
		waiter, operator := newKeeper(t, s), newKeeper(t, s)
		unblock := "CLIENT UNBLOCK " + waiter.do("CLIENT ID")[1:]
		for reason, want := range testenv.Sorted(map[string]string{"": "*-1", " timeout": "*-1", " ERROR": "-UNBLOCKED client unblocked via CLIENT UNBLOCK"}) {
			waiter.send("BLPOP q 0")
			time.Sleep(10 * time.Millisecond)
			operator.say(unblock+" soon", "-ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
			operator.say(unblock+reason, ":1")
			waiter.expect(want)
			operator.say(unblock+reason, ":0")
		}
		operator.say("CLIENT UNBLOCK x", "-ERR value is not an integer or out of range")
	})
}

func TestBlockedClientsAreCounted(t *testing.T) {
	blockStory(t, func(t *testing.T, s *Server) {
		operator := newKeeper(t, s)
		want := func(n int) {
			t.Helper()
			time.Sleep(10 * time.Millisecond)
			info, list := operator.do("INFO clients"), operator.do("CLIENT LIST")
			if !strings.Contains(info, fmt.Sprint("blocked_clients:", n)) || strings.Count(list, "flags=b") != n {
				t.Errorf("want %d blocked clients, got %q and %q", n, info, list)
			}
		}
		blockedOn(t, s, "BLPOP a b 0")
		idle, pipelined := blockedOn(t, s, "BLPOP c 0"), blockedOn(t, s, "BLPOP c 0\r\nPING")
		want(3)
		operator.say("RPUSH b x", ":1")
		want(2)
		_, _ = idle.Close(), pipelined.Close()
		want(0)
	})
}
