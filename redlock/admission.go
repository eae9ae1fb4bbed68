package redlock

import (
	"sync"

	"redlock-proxy/internal/admission"
	"redlock-proxy/redlock/membership"
)

// Admission returns the gate at which clients of this module wait during a burst.
func (q *Quorum) Admission() *admission.Gate { return q.gate }

// gateCount decides when a round leaves the gate: once a quorum has voted, or none can.
// A master that is down answers at once, which says nothing about the queues of the others.
type gateCount struct {
	votes, others int16
	left          bool
}

// add counts an answer, also to a resent call. It reports true for the one that ends the wait.
func (c *gateCount) add(a *Answer, v *membership.Voters) bool {
	if c.left {
		return false
	}
	if a.Status == Answered && a.Votes {
		c.votes++
	} else {
		c.others++
	}
	c.left = int(c.votes) == v.Need() || int(c.others) > len(v.Masters)-v.Need()
	return c.left
}

// countAnswer takes the round out of the gate's count when that is due.
func (r *round) countAnswer(a *Answer) {
	if r.gated.add(a, r.voters) {
		r.o.q.gate.Leave(a.Status == Answered, r.started, r.roundTrip, r.o.q.Slack(Forever))
	}
}

// counted counts a step at the gate in the same way.
func (p *Poll) counted(answer func(int, Answer)) func(int, Answer) {
	q, began := p.q, p.q.clock.Now()
	q.gate.Enter(began)
	var count struct {
		sync.Mutex
		gateCount
	}
	return func(place int, a Answer) {
		count.Lock()
		leaves := count.add(&a, p.voters)
		count.Unlock()
		if leaves {
			q.gate.Leave(a.Status == Answered, began, q.RoundTrip(), q.Slack(Forever))
		}
		answer(place, a)
	}
}
