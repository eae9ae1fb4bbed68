package redlock

import "testing"

func TestHalfOfAnEvenSetDoesNotRuleALockOut(t *testing.T) {
	for _, c := range []class{classRead, classModify, classDelete} {
		for half := 1; half <= 3; half++ {
			for want, votes := range map[ruling]tally{
				wait:    {absent: half, pending: half},
				unknown: {absent: half, unknown: half},
				denied:  {absent: half + 1, unknown: half - 1},
			} {
				votes.n, votes.need, votes.answered = 2*half, half+1, votes.absent
				if got := decide(c, &votes); got != want {
					t.Errorf("class %d, %+v: got %d, want %d", c, votes, got, want)
				}
			}
		}
	}
}
