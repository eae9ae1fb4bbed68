package redlock

import (
	"testing"
	"time"
)

// The first attempt has a copy on m0, and the second on m1. Without IDs they look like one grant,
// which the register may have adopted.
func TestCopiesOfSeveralAttemptsAreRevokedTogether(t *testing.T) {
	for name, answer := range map[string]Answer{
		"leftover": {Status: Answered, Votes: true, Before: State{Kind: Text, Value: []byte("own"), TTL: 1000}},
		"frozen":   frozenAnswer(false),
	} {
		h := newHandDriven(t, 3)
		h.q.unique = func([]byte) bool { return true }
		op := h.startUnified(acquireOf("own"))
		h.holds(1, "a")
		h.holds(2, "b")
		h.pass(10 * time.Millisecond)
		h.created(1)
		h.holds(2, "b")
		op.Follow() // so there is no third attempt
		h.created(0)
		h.take(0).Deliver(answer)
		h.pass(handTimeout / 2) // it makes room, and its rollbacks stay unanswered
		h.wantDone(1)
		if got := op.Outcome.Handover; got == nil || len(got.Revoked) == 0 {
			t.Errorf("%s: got %+v, want a handover that revokes the token", name, op.Outcome)
		}
	}
}
