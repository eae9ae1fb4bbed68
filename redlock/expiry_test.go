package redlock

import "testing"

// The first two votes of a release show one live copy and one in its padding.
// A read waits for the third vote there, and the release must not contradict it.
func TestReleaseOfUnevenCopiesWaitsForTheDecidingVote(t *testing.T) {
	tests := []struct {
		name     string
		third    func(h *handDriven)
		released bool
	}{
		{"in its padding", func(h *handDriven) { h.mine(2, Padding-20, true) }, false},
		{"live", func(h *handDriven) { h.mine(2, Padding+20, true) }, true},
		{"replaced since the release", func(h *handDriven) { h.holds(2, "rival") }, true},
		{"removed since the release", func(h *handDriven) { h.absent(2) }, true},
		{"lost", func(h *handDriven) { h.take(2).Deliver(Answer{Status: Lost}) }, true},
		{"silent", func(h *handDriven) { h.pass(handTimeout / 2) }, true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			h := newHandDriven(t, 3)
			op := h.start(releaseOf("a"))
			h.mine(0, Padding+20, true)
			h.mine(1, Padding-20, true)
			tt.third(h)
			h.wantDone(1)
			if out := op.Outcome; out.Err != nil || out.Applied != tt.released {
				t.Errorf("outcome %+v, want released = %v", out, tt.released)
			}
		})
	}
}

// One master has missed an extend. Another gets the release late, after a rival has replaced its copy.
func TestReleaseDoesNotTakeAReplacedCopyForAnExpiredOne(t *testing.T) {
	h := newHandDriven(t, 3)
	op := h.start(releaseOf("a"))
	h.holds(2, "rival")
	h.mine(0, 30_000, true)
	h.mine(1, Padding-20, true)
	h.wantDone(1)
	if out := op.Outcome; out.Err != nil || !out.Applied {
		t.Errorf("outcome %+v, want a release", out)
	}
}

func TestReleaseOfLiveCopiesAnswersAtTheDecisiveVote(t *testing.T) {
	h := newHandDriven(t, 3)
	h.start(releaseOf("a"))
	h.mine(0, Padding+1, true)
	h.mine(1, 30_000, true)
	h.wantDone(1)
}

func TestReleaseOnFiveMastersWaitsForTheDecidingVote(t *testing.T) {
	h := newHandDriven(t, 5)
	op := h.start(releaseOf("a"))
	h.absent(0)
	h.mine(1, Padding+20, true)
	for i := 2; i < 5; i++ {
		h.mine(i, Padding-20, true)
	}
	h.wantDone(1)
	if out := op.Outcome; out.Err != nil || out.Applied {
		t.Errorf("outcome %+v, want an expired lock", out)
	}
}
