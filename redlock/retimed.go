package redlock

import "time"

// A command can derive a lock's new TTL from its old one, as a script that adds time does. If a freeze
// interrupts its swap, the register may adopt a copy that already has the new TTL, and a second run
// would add the time again. The handover therefore names both expiries. The register runs the command
// only if the adopted lock still has the old one.

// Retiming is an entry of [Handover.Retimed].
type Retiming struct {
	Grant
	from, to time.Duration // Clock times at which the copies end, before and after the swap
	accuracy time.Duration // of from, which rests on an earlier read
}

// IsPending reports whether a lock that lives for so many milliseconds from the Clock time now still
// has the expiry from before the swap.
func (c *Retiming) IsPending(now time.Duration, life int64) bool {
	tolerance := min((c.to-c.from).Abs()/2, c.accuracy)
	return (endOf(now, life) - c.from).Abs() < tolerance
}

// endOf returns the Clock time at which a TTL in milliseconds ends. All keys without a TTL have the same end.
func endOf(start time.Duration, ttl int64) time.Duration {
	return min(start+(&Leaf{TTL: ttl}).life(), MaxLife)
}

// retimings returns the changes that the operation may have made to the TTLs that its command has read.
// Its first round has been sent. Later rounds only repeat or complete that one.
func (o *operation) retimings() (all []Retiming) {
	r := &o.first
	hadNoEffect := r == o.cur && !r.appliedAnywhere() && !r.unheard()
	if hadNoEffect || o.q.off.Retimed {
		return nil
	}
	for k := range r.table.Keys() {
		p, seen := r.table.Part(k), o.op.Swap.Part(k).TTLAtMost // the table's bound is padded
		if seen == 0 || !p.Mine.timed() {
			continue
		}
		all = append(all, Retiming{
			Grant: Grant{p.Key, p.Token, p.ID},
			from:  endOf(r.started, seen), to: endOf(r.started, p.Mine.TTL), accuracy: o.q.times.ReadThenWrite(),
		})
	}
	return all
}
