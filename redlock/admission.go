package redlock

import (
	"redlock-proxy/internal/admission"
	"redlock-proxy/redlock/membership"
)

// Admission returns the gate at which clients wait during a burst.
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

// countAnswer does the same for a step.
func (x *question) countAnswer(a *Answer) {
	x.mu.Lock()
	leaves := x.gated.add(a, x.poll.voters)
	x.mu.Unlock()
	if q := x.poll.q; leaves {
		q.gate.Leave(a.Status == Answered, x.sent, q.RoundTrip(), q.Slack(Forever))
	}
}
