package redlock

import (
	"testing"
	"time"
)

// The masters have just become slow, so the proxy has no estimate of their latency.
func TestSlowSplitVoteGetsAFullRound(t *testing.T) {
	const latency = 600 * time.Millisecond
	h := newHandDriven(t, 3)
	h.q = New(Config{Masters: h.q.masters, Clock: h, Rand: h.q.rand})
	op := h.start(acquireOf("own"))
	h.created(0)
	for _, third := range []string{"b", "a"} {
		h.pass(latency)
		h.holds(1, "a")
		h.holds(2, third)
	}
	if h.wantDone(1); op.Outcome.Err != nil || op.Outcome.Case != CaseOther {
		t.Errorf("got %+v, want a denial", op.Outcome)
	}
}

func TestAcquireBlockedByItsLeftoversFailsOnceAllHaveVoted(t *testing.T) {
	h := newHandDriven(t, 3)
	op := h.start(shortAcquireOf("a"))
	id := h.masters[0].calls[0].Table.Absent.ID
	h.pass(2 * handSlack)
	h.all(h.created)
	op.Follow() // so that the second attempt is the last
	for i := range 2 {
		h.wantUndo(i)
		h.hasGrant(i, id)
	}
	h.hasGrant(2, id)
	if h.wantDone(1); op.Outcome.Err == nil {
		t.Errorf("got %+v, want an error", op.Outcome)
	}
}
