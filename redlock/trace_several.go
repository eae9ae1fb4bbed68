package redlock

// A release of several keys, such as a script that redeems a code and deletes its counter of attempts,
// uses the trace of the first key that it deletes. It races by the rules of trace_race.go with every
// delete that begins with the same key. Two further rules cover its other keys:
//
//   - A winner's conditions must hold on a quorum. It deletes the keys that its rivals have left.
//   - A loser runs once more, which only reads, because its reply shows all keys.

// TracedKey returns the index of the key whose trace a delete uses.
func (s *Swap) TracedKey() int {
	for k := 0; len(s.And) > 0 && k < s.Keys(); k++ {
		if p := s.Part(k); p.deletes() {
			return k
		}
	}
	return 0
}

func (p *Part) deletes() bool { return p.HasToken && p.Mine.Effect == Delete }

// namesAllTargets reports whether a release of several keys deletes some grants, and names each of them.
func (s *Swap) namesAllTargets() bool {
	unnamed := s.anyKey(func(k int) bool {
		p := s.Part(k)
		return p.deletes() && p.ID <= anonymous
	})
	first := s.Part(s.TracedKey())
	return first.deletes() && !unnamed
}

// sawTarget reports whether master i had the round's target at key k, frozen or not.
func (r *round) sawTarget(i, k int) bool {
	p, seen := r.table.Part(k), r.saw(i, k)
	if seen.Kind == WrongType {
		return seen.ID == p.ID
	}
	return r.sawToken(i, k, p.Token) && p.ID.Matches(seen.ID)
}

// meetsConditions reports whether master i had what the round expects at the keys that it does not delete.
func (r *round) meetsConditions(i int) bool {
	differs := func(k int) bool {
		p := r.table.Part(k)
		return !p.deletes() && !p.expects(r.saw(i, k))
	}
	return r.counts(i) && (r.votes[i].Applied || !r.table.anyKey(differs))
}

// isSkippedByCopies reports whether a quorum had each key of a release as expected, but no quorum had
// all of them. The release has then taken effect on too few masters, although it found its grants.
func (r *round) isSkippedByCopies() bool {
	need := r.voters.Need()
	lacksQuorum := func(k int) bool {
		p := r.table.Part(k)
		return r.countVotes(func(i int) bool { return r.counts(i) && (r.votes[i].Applied || p.expects(r.saw(i, k))) }) < need
	}
	return len(r.table.And) > 0 && r.deletedCopies() < need && !r.table.anyKey(lacksQuorum)
}

// finishSeveral handles a release that leads a race, but has not taken effect on a quorum. It reports
// false if it has.
func (r *round) finishSeveral(t *tally, over bool, do *actions) bool {
	done := func(i int) bool { return r.meetsConditions(i) && (r.votes[i].Applied || !r.holdsToken(i)) }
	if r.countVotes(done) >= t.need || r.o.q.off.Remaining {
		return false
	}
	mayFinish := r.countVotes(r.meetsConditions) >= t.need && !r.cleared && !r.table.timed()
	switch {
	case !over && (r.resending || t.pending > 0 && !mayFinish):
	case !over && mayFinish:
		r.tracing.asked, r.tracing.led = true, true
		r.deleteSkipped(do)
	default:
		r.close(do)
		r.o.fail(r, r.noQuorum(t), do)
	}
	return true
}

// concede handles a release of several keys that has lost. It reports false if the votes already show
// what the keys hold.
func (r *round) concede(t *tally, result ruling, do *actions) bool {
	if result == denied && t.applied == 0 && !r.retried {
		return false
	}
	o := r.o
	r.close(do)
	if r.retried {
		o.fail(r, r.noQuorum(t), do)
		return true
	}
	o.conceded, o.targets = true, make(map[string]GrantID) // a later grant would be the next holder's
	for k := range r.table.Keys() {
		o.targets[string(r.table.key(k))] = r.table.Part(k).ID
	}
	do.retry(r, 0)
	return true
}
