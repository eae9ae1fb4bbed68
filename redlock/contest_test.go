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

func TestOnlyARealPauseEndsACompletion(t *testing.T) {
	for pause, offers := range map[time.Duration]int{time.Millisecond: 1, time.Second: 0} {
		h := newDefaultHandDriven(t)
		op := h.start(acquireOf("a"))
		id := h.masters[0].calls[0].Table.Absent.ID
		h.created(0)
		h.created(1)
		h.holds(2, "b")
		h.q.Settle(op)
		h.pass(time.Millisecond)
		h.q.stood = func() time.Duration { return time.Millisecond }
		h.q.paused = func() time.Duration { return pause }
		for range 2 { // the first read is from before the comparison of clocks
			for i := 0; i < 2 && len(h.masters[i].calls) > 0; i++ {
				h.take(i).Deliver(Answer{Status: Answered, Votes: true, Before: State{Kind: Text, Value: []byte("a"), TTL: 30_000, ID: id}})
			}
			h.pass(h.q.times.Resend())
		}
		if got := len(h.masters[2].calls); got != offers {
			t.Errorf("after a pause of at most %v: got %d offers, want %d", pause, got, offers)
		}
	}
}

func TestSparedAttemptSurvivesTheAnswerOfAMasterThatIsBeingAdmitted(t *testing.T) {
	h := newDefaultHandDriven(t)
	h.masters[2].down = "connection lost"
	h.q.Abandon(h.start(acquireOf("a")))
	h.created(1)
	h.masters[0].down, h.q.masters[0] = "waiting", changingMaster{h.masters[0]}
	h.take(0).Deliver(Answer{Status: Answered, Applied: true})
	h.wantNoUndo()
}

func TestReadIsRepeatedIfItsRecheckRunsOutOfTime(t *testing.T) {
	h := newDefaultHandDriven(t)
	op := h.start(Swap{Key: []byte("k")})
	h.holds(0, "a")
	h.absent(1)
	h.pass(h.q.times.Aftermath())
	if h.serve(func(i int) { h.holds(i, "a") }); string(op.Outcome.State.Value) != "a" {
		t.Errorf("got %+v, want the lock's token", op.Outcome)
	}
}
