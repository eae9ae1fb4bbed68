package redlock

import "redlock-proxy/redlock/membership"

// SETNX and EXPIRE in one transaction also give a TTL to somebody else's lock. In one round that
// would change the expiry of every contender's copy, like a pin, and no rollback could remove them.
// So the first round is a plain acquire, and a second one extends the grant that has denied it.

// extendsRival reports whether an acquire of one key otherwise only gives that key a TTL.
func (s *Swap) extendsRival() bool {
	return s.Absent.Effect == Set && s.Other.Effect == Expire && !s.HasToken && len(s.And) == 0
}

// rivalExpiry is the state of such an operation.
type rivalExpiry struct {
	table  Swap     // of the present round
	denial *Outcome // of the acquire; nil until then
}

func newRivalExpiry(s *Swap) *rivalExpiry {
	x := &rivalExpiry{table: *s}
	x.table.Other = Leaf{}
	return x
}

// expiresRival follows a denial with the second round, and reports whether the operation goes on.
// After that round it restores the denial.
func (o *operation) expiresRival(out *Outcome, do *actions) bool {
	x, s := o.rivalExpiry, &o.op.Swap
	switch {
	case out.Err != nil || out.Handover != nil:
		return false
	case x.denial != nil && !out.Applied && within(x.denial.State.TTL, (o.q.clock.Now()-o.began).Milliseconds()+Padding):
		o.rivalExpiry, o.look = newRivalExpiry(s), nil // the lock may have expired between the rounds
	case x.denial != nil: // if the lock is gone, its release came after this
		x.denial.Applied = out.Applied
		*out = *x.denial
		return false
	case out.Case != CaseOther || out.RetryAfter != 0 || out.State.Value == nil:
		return false
	default:
		extend := Swap{Key: s.Key, Token: out.State.Value, HasToken: true, ID: out.State.ID.only(), Alike: true, Mine: s.Other}
		if t := o.cur.count(true); t.top < t.need {
			o.cur.extendMinority(&extend, do)
			return false
		}
		x.table, x.denial = extend, new(*out)
	}
	if t := o.cur.count(true); o.followed.Load() { // its caller has ignored [Op.Waiting]
		*out = Outcome{Err: o.cur.noQuorum(&t)}
		return false
	}
	do.retry(o.cur, 0)
	return true
}

// extendMinority follows a split vote, and does not wait for answers. It extends only copies without
// a grant ID, such as the lock of a client that uses one master directly.
func (r *round) extendMinority(table *Swap, do *actions) {
	q, now := r.o.q, r.o.q.clock.Now()
	q.padTable(table, 0)
	table.Guarded = true
	for i, master := range r.voters.Masters {
		if master != membership.Nobody && r.sawToken(i, 0, table.Token) && r.saw(i, 0).ID == 0 {
			do.send(master, &Call{Table: table, Begun: now, Deadline: now + q.times.Timeout(), side: func(Answer) {}})
		}
	}
}
