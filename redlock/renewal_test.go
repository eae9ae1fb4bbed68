package redlock

import (
	"strconv"
	"testing"
	"time"

	"redlock-proxy/internal/testenv"
)

// lateGrantOf starts an acquire of n keys, which the masters grant so late that it is renewed.
func lateGrantOf(t *testing.T, n int) (*handDriven, *Op) {
	h, swap := newDefaultHandDriven(t), acquireBoth("t")
	for k := 2; k < n; k++ {
		swap.And = append(swap.And, Part{Key: []byte(strconv.Itoa(k)), Absent: swap.Absent})
	}
	op := h.start(swap)
	h.pass(handStall)
	h.all(func(i int) {
		h.take(i).Deliver(Answer{Status: Answered, Votes: true, Applied: true, And: make([]State, n-1)})
	})
	return h, op
}

// A renewal that examined every key for each answer would take minutes here.
func TestRenewalOfManyKeysTakesLinearTime(t *testing.T) {
	const keys = 100_000
	began := time.Now()
	h, op := lateGrantOf(t, keys)
	renew := func(master, calls int) {
		for range calls {
			if time.Since(began) > testenv.HangTimeout {
				t.Fatal("the renewal has not ended")
			}
			h.take(master).Deliver(renewedFrom(0))
		}
	}
	renew(0, keys)
	renew(1, keys-1)
	h.wantDone(0)
	renew(2, keys)
	h.wantOutcome(op, CaseAbsent, true, "- -")
}

func TestRenewalDoesNotCountARevokedVoteForAnEarlierKey(t *testing.T) {
	h, _ := lateGrantOf(t, 2)
	renew := func(master int) { h.take(master).Deliver(renewedFrom(0)) }
	renew(0)
	renew(1)
	h.q.revocations.Revoke(0)
	renew(1)
	h.take(2) // the first key gets no other vote
	renew(2)
	h.wantDone(0)
}
