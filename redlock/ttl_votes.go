package redlock

import (
	"slices"

	"redlock-proxy/internal/timing"
)

// A quorum that agrees on a value can disagree on its expiry, because a master may not have
// applied another proxy's acknowledged change yet. The votes do not show whether that change
// lengthened or shortened the TTL. A command that uses the TTL therefore waits for the other
// votes, and without them reads once more after the master has had time to catch up.
//
// Copies can also differ for good, as after a resync. The shorter TTL then stands, because
// a holder may rely on it.

// awaitsTTL handles a round whose outcome has an uncertain TTL. It reports false if the votes are
// to be counted as they are.
func (o *operation) awaitsTTL(r *round, t *tally, over bool, do *actions) bool {
	if over {
		return false // the round waits for no further vote
	}
	if !r.reportsTTL(t) || !r.hasUncertainTTL(t) || o.q.off.Expiries {
		return false
	}
	return r.awaitVotes(t) || o.rereadTTL(r, do)
}

// reportsTTL reports whether the round is decided, has changed nothing, and has a caller that may
// use the TTL.
func (r *round) reportsTTL(t *tally) bool {
	o, s := r.o, &r.table
	timed := r.class == classRead && s.Timed
	mayUseTTL := timed || s.Mine.Effect == Learn || s.Other.Effect == Learn
	if t.applied > 0 || !mayUseTTL || o.op == nil {
		return false
	}
	if r.retried || r.releasesTarget() || o.partial {
		return false // an earlier round or a pending vote may have changed the key
	}
	switch decide(r.class, t) {
	case applied:
		return timed || s.Leaf(r.caseOf(t)).Effect == Learn
	case denied:
		return s.Leaf(r.deniedCase(t)).Effect == Learn
	}
	return false
}

// hasUncertainTTL reports whether the missing votes could complete a quorum for a later expiry
// than the counted ones vouch for.
func (r *round) hasUncertainTTL(t *tally) bool {
	margin := timing.ClockError + (r.o.q.clock.Now() - r.started).Milliseconds() // masters read at different times
	for k := range r.table.Keys() {
		copies, vote := r.topAt(k)
		if copies < t.need {
			continue
		}
		var room [spareMasters]int64
		ttls, certain := r.sortedTTLs(room[:0], vote, k), copies-t.need
		possible := min(certain+t.pending+t.unknown, copies-1)
		if ttls[possible]-ttls[certain] > margin && !IsForever(ttls[certain]) {
			return true
		}
	}
	return false
}

// endless stands for [NoTTL] where TTLs are compared.
const endless = 1<<63 - 1

// sortedTTLs fills an empty slice with the TTLs of the votes that saw the same as vote i at
// key k, shortest first.
func (r *round) sortedTTLs(ttls []int64, i, k int) []int64 {
	for j := range r.votes {
		switch {
		case !r.counts(j) || !r.sameAt(i, j, k):
		case r.saw(j, k).TTL == NoTTL:
			ttls = append(ttls, endless)
		default:
			ttls = append(ttls, r.saw(j, k).TTL)
		}
	}
	slices.Sort(ttls)
	return ttls
}

// rereadTTL repeats a round, and reports whether it does. It does not if lagging masters have
// already had their time. Nor does it if a later command of the connection has been sent: the read
// then reports itself as interrupted, so that the pipeline repeats both in their order.
func (o *operation) rereadTTL(r *round, do *actions) bool {
	now, lag := o.q.clock.Now(), o.q.times.OptionalVotes()
	delay := max(r.started+lag+o.q.latency.Get()-now, 0)
	o.repeats.Store(true) // first, so that no command follows between the check and the new round
	if o.paused >= lag || !r.mayPause(now, delay) {
		return false
	}
	if o.followed.Load() {
		// The votes still count, so a pipeline that cannot repeat the read has a TTL and no error.
		o.interrupted = r.class == classRead && !o.q.off.Rewound
		return false
	}
	o.paused += lag
	o.q.Stats.ReadRetries.Add(1)
	r.close(do)
	do.retry(r, delay)
	return true
}
