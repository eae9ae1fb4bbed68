package redlock

import (
	"time"

	"redlock-proxy/internal/timing"
)

// A reply promises its TTL from the moment it is delivered, so a grant is valid only for the
// slack and the allowance that its copies include. A late grant is handled by the first of these
// that works:
//
//  1. It is renewed in place (renewal.go), unless its TTL has run out.
//  2. It is rolled back and repeated, unless a later command of its connection may have seen it,
//     or it has changed what it compares. The register does that for a frozen key.
//  3. If the renewal met another command's change, it is delivered while it has lost less than a
//     tenth of its TTL. It then excludes others from the request, as on Redis.
//  4. It is rolled back and fails.

const (
	maxLateTries  = 8  // renewals and repetitions of one operation
	toleratedLoss = 10 // the divisor of the TTL in case 3
)

// term is the validity of the TTLs that an operation has last stored.
type term struct {
	from      time.Duration // Clock time from which they count
	validity  time.Duration
	allowance int64 // milliseconds, included in both the TTLs and the validity
}

// lateGrant is the state of an operation whose grant has been late.
type lateGrant struct {
	outcome Outcome
	wanted  time.Duration // the least validity of the next term
	tries   int
	lost    bool // the answer to a renewal was lost, so a rollback may miss that copy
}

// isLate reports whether the current round has a grant that must not be delivered as it is.
func (o *operation) isLate(now time.Duration) bool {
	return o.cur.phase == granted && now-o.term.from > o.term.validity && !o.q.off.Slack
}

// claim: see [Quorum.Claim].
func (o *operation) claim() bool {
	o.mu.Lock()
	now := o.q.clock.Now()
	if !o.isLate(now) {
		o.mu.Unlock()
		return true
	}
	o.claimLate(now)
	return false
}

// claimLate unlocks the operation. Its large frame would make every claim grow the writer's stack.
//
//go:noinline
func (o *operation) claimLate(now time.Duration) {
	var do actions
	if x := o.cur.renewal; x == nil || x.try == nil {
		if o.unified { // an upgrade waits only for commands that keep their limit
			o.limit += now - o.began - o.op.Outcome.Elapsed // the reply has waited for others
		}
		out := o.op.Outcome
		out.Renewed = true
		o.rescue(out, now, &do)
	}
	o.mu.Unlock()
	do.run(o)
}

// deliver finishes the operation, unless its grant is already late. Commands that wait for it
// then start after the renewal.
func (o *operation) deliver(out Outcome, do *actions) {
	if o.cur.phase == granted {
		now := o.q.clock.Now()
		if o.q.latency.Observe(o.term.from, now); o.isLate(now) {
			o.rescue(out, now, do)
			return
		}
	}
	o.finish(out, do)
}

// rescue handles a late grant.
func (o *operation) rescue(out Outcome, now time.Duration, do *actions) {
	o.q.Stats.TooLate.Add(1)
	if o.late == nil {
		o.late = new(lateGrant)
	}
	o.late.tries++
	o.late.outcome, o.late.wanted = out, timing.NextValidity(o.term.validity, now-o.term.from)
	o.extendDeadline(now)
	if do.unlist = o.cur; !o.mayTryAgain(now) || !o.renew(now, do) {
		o.repeatLate(now, do)
	}
}

func (o *operation) mayTryAgain(now time.Duration) bool {
	return now < o.limit && o.late.tries <= maxLateTries
}

// repeatLate handles a late grant that cannot be renewed.
func (o *operation) repeatLate(now time.Duration, do *actions) {
	r, took := o.cur, now-o.term.from
	o.repeats.Store(true) // first, so that no command follows between the check and the new round
	repeatable := r.repeatable() && !o.followed.Load()
	if !repeatable && r.renewal != nil && r.renewal.refused && o.tolerate(took) {
		o.finish(o.late.outcome, do)
		return
	}
	t := r.count(false)
	r.close(do)
	r.forget(do)
	if repeatable && o.unified && r.renewal != nil && r.renewal.refused && r.caseOf(&t) == CaseAbsent {
		o.finish(o.handover(), do) // only the register can roll back an adopted grant
		return
	}
	e := &NoQuorumError{Masters: t.n, Need: t.need, Answered: t.answered, Applied: t.applied, TooSlow: took}
	if !repeatable || !o.mayTryAgain(now) {
		o.fail(r, e, do)
		return
	}
	if r.caseOf(&t) != CaseAbsent && !o.q.off.Shortened {
		o.wasLive, o.tooSlow = true, e
	}
	do.retry(r, 0)
}

// tolerate lets the current term use up part of the TTL, and reports whether that is enough.
func (o *operation) tolerate(took time.Duration) bool {
	ttl := min(shortestTTL(&o.op.Swap), MaxLife.Milliseconds())
	validity := o.slack() + time.Duration(o.term.allowance+ttl/toleratedLoss)*time.Millisecond
	if took > validity || o.q.off.Tolerated {
		return false
	}
	o.term.validity = validity
	return true
}
