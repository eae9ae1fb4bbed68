package redlock

import (
	"testing"
	"time"
)

// A split vote can use up most of a waiter's time, so that a round of its own would end in an error.
func TestRetryDeniesOnlyTheWaitersThatPrecededIt(t *testing.T) {
	h := newHandDriven(t, 3)
	first, before := h.start(plain("a")), h.start(plain("b"))
	for i, rival := range []string{"x", "y", "z"} {
		h.holds(i, rival)
	}
	h.pass(5 * time.Millisecond)
	after := h.start(plain("c"))
	for i := range 3 {
		h.holds(i, "x")
	}
	h.wantDone(2)
	h.wantDenied(first, before)
	for i := range 3 {
		h.created(i)
	}
	h.wantDone(3)
	if !after.Outcome.Applied {
		t.Errorf("the waiter that followed the retry got %+v, want a grant", after.Outcome)
	}
	h.wantNoCalls()
}
