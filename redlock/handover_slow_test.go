package redlock

import "testing"

func (h *handDriven) startUnified(s Swap) *Op {
	op := &Op{Swap: s, Unified: true, Done: func(*Op) { h.done++ }}
	h.q.Start(op, 0)
	return op
}

func frozenAnswer(applied bool) Answer {
	return Answer{Status: Answered, Votes: true, Applied: applied, Before: State{Kind: WrongType}}
}

// The release has a stale hint. It names an earlier grant of the token, which has a copy only on m0.
// Only m2 can show that this grant was not the lock.
func TestReleaseOfFrozenKeyWaitsForTheDecidingVote(t *testing.T) {
	for answers, wantDeleted := range map[bool]int{true: 0, false: 1} {
		h := newHandDriven(t, 3)
		h.grant()
		op := h.startUnified(releaseOf("a"))
		h.take(0).Deliver(frozenAnswer(true))
		h.take(1).Deliver(frozenAnswer(false))
		if h.pass(handTimeout / 2); answers {
			h.take(2).Deliver(frozenAnswer(false))
		}
		h.pass(handTimeout)
		if got := op.Outcome.Handover; got == nil || len(got.Deleted) != wantDeleted || got.Certain && !answers {
			t.Errorf("m2 answers: %v: got %+v, want a handover with %d uncertain targets", answers, got, wantDeleted)
		}
	}
}
