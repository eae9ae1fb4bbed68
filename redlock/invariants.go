package redlock

import "redlock-proxy/redlock/membership"

// assertRuling checks a ruling against the votes themselves, not against their tally.
func (r *round) assertRuling(result ruling) {
	if result != applied && result != denied {
		return
	}
	c, need := r.o.q.invariants, r.voters.Need()
	var voters membership.Bitset
	votes, writes := 0, 0
	for i, master := range r.voters.Masters {
		if !r.counts(i) {
			continue
		}
		c.Assert(master != membership.Nobody && !voters.Has(master), "each vote comes from another member")
		voters.Set(master)
		if votes++; r.votes[i].Applied {
			writes++
		}
	}
	c.Assert(r.phase == voting, "a round is decided once")
	c.Assert(votes >= need, "an outcome needs the votes of a quorum")
	if result == applied && (r.class == classAcquire || r.class == classModify) {
		c.Assert(writes >= need, "a grant or an extend needs a quorum that applied it")
	}
}
