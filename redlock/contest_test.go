package redlock

import (
	"testing"
	"time"
)

func TestContenderAwaitsTheLastVoteAfterAStall(t *testing.T) {
	h := newDefaultHandDriven(t)
	h.start(acquireOf("a"))
	h.pass(handStall)
	h.holds(0, "b")
	h.created(1)
	h.wantNoUndo()
}

func TestSparedAttemptSurvivesALateRefusal(t *testing.T) {
	h := newDefaultHandDriven(t)
	h.q.Abandon(h.start(acquireOf("a")))
	h.created(0)
	h.take(1).Deliver(Answer{Status: Lost})
	h.holds(2, "b")
	h.wantNoUndo()
}

// Only the second vote is void, so another proxy may see the lock.
func TestContenderAwaitsAVoidVoteOnlyOnce(t *testing.T) {
	h := newDefaultHandDriven(t)
	h.start(acquireOf("a"))
	for range 200 {
		for i, m := range h.masters {
			for len(m.calls) > 0 {
				a := Answer{Status: Answered, Votes: i != 1, Moved: i == 1, Applied: i > 0}
				if i == 0 {
					a.Before = State{Kind: Text, Value: []byte("b"), TTL: 1000}
				}
				h.take(i).Deliver(a)
			}
		}
		h.pass(time.Millisecond)
	}
	if n := h.q.Stats.TooLate.Load(); n != 1 {
		t.Errorf("the contender waited %d times, want once", n)
	}
}
