package proxy

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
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
