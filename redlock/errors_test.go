package redlock

import (
	"strings"
	"testing"

	"redlock-proxy/redlock/internal/abstain"
)

func TestNoQuorumGivesEachReasonOnce(t *testing.T) {
	const unknown, waiting = ", 2 needed; the outcome is unknown", "a:1: " + abstain.Waiting + ": why"
	for want, e := range map[string]NoQuorumError{
		"3 of 3 masters answered and 0 agreed" + unknown + "; b:1, c:1: it restarted": {Responsive: 3, Missing: []string{waiting, "b:1: it restarted", "c:1: it restarted"}},
		"1 of 3 masters answered and 1 agreed" + unknown + "; b:1: down; c:1: slow":   {Answered: 1, Applied: 1, Missing: []string{"b:1: down", "c:1: slow"}},
		"2 of 3 masters answered and 1 agreed" + unknown + "; " + waiting:             {Answered: 2, Applied: 1, Missing: []string{waiting}},
		"0 of 3 masters answered and 0 agreed" + unknown:                              {},
	} {
		if e.Masters, e.Need = 3, 2; e.Error() != want {
			t.Errorf("got %q, want %q", e.Error(), want)
		}
	}
}

func wantErrorPrefix(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestEarlyNoQuorumDoesNotBlameThePendingMaster(t *testing.T) {
	for status, want := range map[Status]string{Failed: "3 of 3 masters answered", Unsent: "1 of 3 masters answered"} {
		h := newHandDriven(t, 3)
		op := h.start(acquireOf("a"))
		for i := range 2 {
			h.take(i).Deliver(Answer{Status: status, Reason: "why"})
		}
		h.holds(2, "b") // after the round has failed
		h.pass(handTimeout)
		h.wantDone(1)
		wantErrorPrefix(t, op.Outcome.Err, want)
	}
}

func TestNoQuorumOfAFencingRound(t *testing.T) {
	abstains, holds := Numbered{Reason: "why"}, Numbered{Votes: true, Mine: true}
	for want, answers := range map[string][]Numbered{
		"3 of 3 masters answered and 1 agreed": {holds, abstains, abstains},
		"2 of 3 masters answered and 1 agreed": {holds, {Votes: true}, {}},
	} {
		h := newHandDriven(t, 3)
		for i, a := range answers {
			h.q.masters[i] = scriptedFencer{h.masters[i], h, func(Numbering) Numbered { return a }}
		}
		var failure error
		h.q.Fence([]byte("k"), []byte("mine"), true, func(_ int64, err error) { failure = err })
		h.pass(handTimeout)
		wantErrorPrefix(t, failure, want)
	}
}
