package redlock

import (
	"testing"

	"redlock-proxy/redlock/internal/abstain"
)

func TestNoQuorumGivesEachReasonOnce(t *testing.T) {
	const unknown, waiting = ", 2 needed; the outcome is unknown", "a:1: " + abstain.Waiting + ": why"
	for want, e := range map[string]NoQuorumError{
		"3 of 3 masters answered but 0 voted" + unknown + "; b:1, c:1: it restarted": {Abstained: 3, Missing: []string{waiting, "b:1: it restarted", "c:1: it restarted"}},
		"1 of 3 masters answered and 1 agreed" + unknown + "; b:1: down; c:1: slow":  {Answered: 1, Applied: 1, Missing: []string{"b:1: down", "c:1: slow"}},
		"3 of 3 masters answered and 1 agreed" + unknown + "; " + waiting:            {Answered: 2, Abstained: 1, Applied: 1, Missing: []string{waiting}},
		"1 of 3 masters can vote" + unknown + "; b:1, c:1: down":                     {unasked: true, Missing: []string{"b:1: down", "c:1: down"}},
		"0 of 3 masters answered and 0 agreed" + unknown:                             {},
	} {
		if e.Masters, e.Need = 3, 2; e.Error() != want {
			t.Errorf("got %q, want %q", e.Error(), want)
		}
	}
}
