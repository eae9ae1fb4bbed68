package redlock

import (
	"errors"
	"testing"
	"time"
)

// TestAnEndIsBroughtForwardByWhoHasSeenIt: in a second round, in which nothing is
// shortened that was extended since.
func TestAnEndIsBroughtForwardByWhoHasSeenIt(t *testing.T) {
	for _, extended := range []bool{false, true} {
		h := newHandDriven(t, 3)
		op := h.start(extendOf("a"))
		h.mine(0, 40_000, true)
		h.mine(1, 60_000, true)
		h.wantDone(0)
		h.mine(2, 60_000, true)
		for i := range 3 {
			c := h.masters[i].calls[0]
			if limit := c.Table.TTLAtMost; c.Table.Mine.Effect != Expire || limit < 60_000 || limit > 60_100 {
				t.Errorf("m%d is sent %+v", i, c.Table)
			}
		}
		if extended {
			h.holds(0, "a")
			h.holds(1, "a")
			h.wantDone(0) // it begins anew
			h.take(2).Deliver(Answer{Status: Lost})
			h.mine(0, 20_000, true)
			h.mine(1, 20_000, true)
		} else {
			h.mine(0, 40_000, true)
			h.mine(1, 60_000, true)
		}
		h.wantDone(1)
		if out := op.Outcome; out.Err != nil || !out.Applied || out.Case != CaseMine || !h.q.Claim(op) {
			t.Errorf("extended %v: outcome %+v", extended, out)
		}
	}
}

// TestAnAcquireThatHasShortenedItsLockIsForgotten: it was kept for good, with its tokens,
// among those that masters still have to answer.
func TestAnAcquireThatHasShortenedItsLockIsForgotten(t *testing.T) {
	h := newHandDriven(t, 3)
	renewing := extendOf("a")
	renewing.Absent = Leaf{Effect: Set, Value: []byte("a"), TTL: 30_000}
	op := h.start(renewing)
	for range 2 {
		for i := range 3 {
			h.mine(i, 60_000, true)
		}
	}
	h.wantDone(1)
	if out := op.Outcome; !out.Applied || out.Case != CaseMine || !h.q.Claim(op) {
		t.Errorf("outcome %+v", out)
	}
	h.q.Settle(op)
	if h.q.bucket(renewing.Key).acquires != nil {
		t.Error("it is still there")
	}
}

func TestExtensionThatEndedItsLockReportsItsVotes(t *testing.T) {
	h := newHandDriven(t, 3)
	shorten := extendOf("a")
	shorten.Mine.TTL = 5
	op := h.start(shorten)
	for i := range 3 {
		h.mine(i, 60_000, true)
	}
	h.pass(10 * time.Millisecond)
	h.serve(h.absent)
	var e *NoQuorumError
	if !errors.As(op.Outcome.Err, &e) || e.TooSlow == 0 || e.Answered != 3 || e.Applied != 3 {
		t.Errorf("got %+v, want too slow after 3 votes", op.Outcome)
	}
}

// The first key is only compared, or gets the longer TTL.
func TestHandoverOfSeveralKeysIsStaleAfterTheShortestTTL(t *testing.T) {
	for _, first := range []Leaf{{}, {Effect: Expire, TTL: 60_000}} {
		h, extend := newHandDriven(t, 3), extendBoth()
		extend.Mine = first
		op := h.startUnified(extend)
		for i := range 3 {
			answer := frozenAnswer(false)
			answer.And = []State{answer.Before}
			h.take(i).Deliver(answer)
		}
		if got := op.Outcome.Handover; got == nil || got.Stale != extend.And[0].Mine.life() {
			t.Errorf("first key %+v: got %+v, want it stale after the second key's TTL", first, got)
		}
	}
}
