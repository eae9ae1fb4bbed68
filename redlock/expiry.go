package redlock

import (
	"slices"
	"time"

	"redlock-proxy/internal/timing"
)

// A string has expired once its copies have only [Padding] left. Reads no longer find it, and
// masters refuse to renew it. Its holder may still count the TTL from the reply, so nothing is
// written on the strength of its absence until the copies are gone: see [Outcome.RetryAfter].

// InPadding reports whether the state is one master's copy that has only its padding left.
func (st *State) InPadding() bool { return st.Kind == Text && 0 <= st.TTL && st.TTL <= Padding }

// guards reports whether the masters must refuse a new round on a copy in its padding. They
// apply the release of one key, which frees it at once, and an overwrite under record format 3,
// which does not depend on the old value.
func (r *round) guards() bool {
	s, o := &r.table, r.o
	switch {
	case r.class == classRead, r.class == classDelete && (len(s.And) == 0 || o.retry != nil), s.Other.Effect == Set:
		return false
	case o.look != nil, o.wasLive:
		return false // an earlier round has found the key live
	}
	return !o.q.off.Slack
}

// refusedBy reports whether master i refused to write because a copy was in its padding.
func (r *round) refusedBy(i int) bool {
	if !r.table.Guarded || !r.counts(i) || r.votes[i].Applied {
		return false
	}
	for k := range r.table.Keys() {
		if r.saw(i, k).InPadding() {
			return r.table.writesIn(r.voteCase(i))
		}
	}
	return false
}

// countVotes returns the number of masters for which a condition holds.
func (r *round) countVotes(holds func(i int) bool) (n int) {
	for i := range r.votes {
		if holds(i) {
			n++
		}
	}
	return n
}

// writesIn reports whether the swap changes a key in a case.
func (s *Swap) writesIn(c Case) bool {
	return s.Leaf(c).writes() || slices.ContainsFunc(s.And, func(p Part) bool { return p.Leaf(c).writes() })
}

// paddingLeft returns for how many milliseconds a value remains at key k if it has expired, and
// otherwise 0. It has expired only if no quorum can have live copies: a copy in its padding may
// have missed an extend.
func (r *round) paddingLeft(k int, value []byte, t *tally) (ms int64) {
	if r.liveCopies(k, value, t)+t.n-t.answered >= t.need && !r.o.q.off.Outlived || r.o.q.off.Slack {
		return 0
	}
	for i := range r.votes {
		if r.sawToken(i, k, value) && r.saw(i, k).InPadding() {
			ms = max(ms, r.saw(i, k).TTL, 1)
		}
	}
	return ms
}

// tokenExpired reports whether the round is on one key, where its token has expired.
func (r *round) tokenExpired(t *tally) bool {
	return !t.several && r.paddingLeft(0, r.table.Token, t) > 0
}

// straddlesExpiry handles a round whose masters may disagree on whether a key has expired. It
// reports false if the votes are to be counted as they are.
func (o *operation) straddlesExpiry(r *round, t *tally, over bool, do *actions) bool {
	switch {
	case o.op == nil:
		return false
	case t.applied >= t.need:
		// Masters apply a release to an expired key too, but its reply depends on the expiry.
		return r.class == classDelete && r.readIsSplit(t) && r.awaitVotes(t)
	case r.class == classRead:
		if r.readIsSplit(t) && r.awaitVotes(t) {
			return true
		}
		return !over && r.awaitLastCopy(t)
	case r.countVotes(r.refusedBy) == 0:
		return false
	case r.lacksOnlyRefusals(t) && r.mayRepeatInOrder() && !o.q.off.Lagging:
		o.wasLive = true
		r.close(do)
		do.retry(r, 0)
		return true
	}
	return r.awaitVotes(t) // a pending master may have renewed its copy
}

// readIsSplit reports whether only pending votes can tell if the value that a quorum showed has
// expired. Waiting for them keeps a key that one read found expired from showing in a later read or release.
func (r *round) readIsSplit(t *tally) bool {
	if t.several || t.top < t.need {
		return false
	}
	live := r.liveCopies(0, r.value(t.topVote), t)
	return live+t.unknown < t.need && live+t.unknown+t.pending >= t.need
}

// liveCopies counts the votes that saw a value at key k with more than its padding left. After a quorum
// has applied a release, a missing copy counts too, because a repair or a rival may have removed it since.
func (r *round) liveCopies(k int, value []byte, t *tally) int {
	released := r.class == classDelete && t.applied >= t.need
	return r.countVotes(func(i int) bool {
		if r.sawToken(i, k, value) {
			return !r.saw(i, k).InPadding()
		}
		return released && r.counts(i)
	})
}

// awaitLastCopy reports whether a read still holds back that its key has just expired. A master may
// take its copy for live slightly longer, and an extend or the register would revive the key from it.
func (r *round) awaitLastCopy(t *tally) bool {
	if t.several || t.top < t.need {
		return false
	}
	value := r.value(t.topVote)
	ms := r.paddingLeft(0, value, t) + timing.ClockError - Padding
	if ms <= 0 || t.pending+r.liveCopies(0, value, t)+r.countVotes(func(i int) bool { return r.votes[i].Lingers }) == 0 {
		return false
	}
	if r.lastCopy == notWaiting {
		r.wait(&r.lastCopy, time.Duration(ms)*time.Millisecond)
	}
	return r.lastCopy == waiting
}

// lacksOnlyRefusals reports whether a master has renewed a live copy, and would have a quorum
// with those that refused the same grant. They may have missed an extend.
func (r *round) lacksOnlyRefusals(t *tally) bool {
	for i := range r.votes {
		if !r.counts(i) || !r.votes[i].Applied || r.sawNothing(i) {
			continue
		}
		applied := r.appliedBy(func(j int) bool { return r.sawSame(i, j) })
		refused := r.countVotes(func(j int) bool { return r.refusedBy(j) && r.sawSame(i, j) })
		if applied < t.need && applied+refused >= t.need {
			return true
		}
	}
	return false
}

// hideExpired makes the expired keys of an outcome absent. If the swap would then write, it sets
// RetryAfter instead.
func (r *round) hideExpired(out Outcome, t *tally) Outcome {
	wait := int64(0)
	hide := func(k int, st State) State {
		if st.Kind == Text {
			if ms := r.paddingLeft(k, st.Value, t); ms > 0 {
				wait = max(wait, ms)
				return State{}
			}
		}
		return st
	}
	state, parts := hide(0, out.State), slices.Clone(out.Parts)
	for k := range parts {
		parts[k] = hide(k+1, parts[k])
	}
	if wait == 0 {
		return out
	}
	c := r.table.CaseOf(&state, parts)
	if r.table.Leaf(c).Effect == Set || t.several && r.table.writesIn(c) {
		return Outcome{Case: CaseOther, State: out.State, Parts: out.Parts, RetryAfter: wait + 1}
	}
	return Outcome{Case: c, State: state, Parts: parts}
}

// checkExpiry corrects a denial for expired keys. A write that masters have refused never counts
// as applied: its key has expired, or its outcome is unknown.
func (r *round) checkExpiry(out Outcome, t *tally) Outcome {
	refused := r.writeWasRefused(out.Case, t) && !r.o.q.off.Refused
	if out.Err != nil || out.Applied && !refused {
		return out
	}
	hidden := r.hideExpired(out, t)
	if refused && hidden.Case == out.Case && hidden.RetryAfter == 0 {
		return Outcome{Err: r.noQuorum(t)}
	}
	return hidden
}

// writeWasRefused reports whether some master has refused the round because of the padding, and no
// quorum has applied the write of case c.
func (r *round) writeWasRefused(c Case, t *tally) bool {
	if r.countVotes(r.refusedBy) == 0 || !r.table.writesIn(c) {
		return false
	}
	return r.appliedBy(func(i int) bool { return r.voteCase(i) == c }) < t.need
}
