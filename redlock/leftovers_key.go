package redlock

import "slices"

// leftoverCheck reads a key from all masters, and removes one master's copy of a released grant.
//
//   - A quorum must lack the grant. A resync may have revived it, and its client may have acquired
//     it again with "set, or extend if mine", which keeps the grant ID.
//   - The removal names the copy's expiry, so it misses a copy that was extended since the read.
//   - A copy without a grant ID must be unchanged at a second check. If a client has reused the
//     token, its acquire has a quorum by then, or is late and must renew its copies. Only a proxy
//     with a much larger allowance than this one's could still count the copy.
type leftoverCheck struct {
	leftover
	master int
	key    []byte
}

// start calls next once all masters have answered.
func (c *leftoverCheck) start(q *Quorum, next func()) { c.read(q, &doubt{key: c.key}, next) }

// read reads a second time if a master has withheld a token.
func (c *leftoverCheck) read(q *Quorum, d *doubt, next func()) {
	r := &repair{Poll: q.NewPoll(), d: d}
	r.read(func() {
		if d.large = int(r.withheld.Load()); d.large > 0 && c.mayBeLeft(r) {
			q.withRoom(d, func(d *doubt, next func()) { c.read(q, d, next) }, next)
			return
		}
		if c.finish(r) {
			q.addLeftover(c.master, c.key, c.leftover)
		}
		next()
	})
}

// mayBeLeft reports whether the master has a copy with the ID of a released grant.
func (c *leftoverCheck) mayBeLeft(r *repair) bool {
	place := slices.Index(r.voters.Masters, c.master)
	return place >= 0 && r.saw[place].kind == Text && slices.ContainsFunc(c.grants, func(g releasedGrant) bool { return g.id == r.saw[place].id })
}

// finish acts on a read, and reports whether the key needs another check.
func (c *leftoverCheck) finish(r *repair) (again bool) {
	q, place := r.q, slices.Index(r.voters.Masters, c.master)
	if place < 0 {
		return false
	}
	s := &r.saw[place]
	switch {
	case !s.heard || !r.isCurrent():
		return c.retry()
	case s.kind != Text || s.end <= 0 || !slices.Contains(c.grants, releasedGrant{q.lockNumber(c.key, []byte(s.token)), s.id}):
		return false
	case r.lacking(s) < r.voters.Need() && !q.off.Minority:
		return c.retry()
	case s.id == 0 && c.end == 0 && !q.off.Twice:
		c.end = s.end
		return true
	case c.end == 0 || c.end == s.end:
		r.remove(place, s)
	}
	return false
}

func (c *leftoverCheck) retry() bool {
	c.tries++
	return c.tries < leftoverTries
}

// isCurrent reports whether the answers still count, and are too close together for a repaired
// copy to have ended its probation between them.
func (r *repair) isCurrent() bool {
	return r.Counts(1<<len(r.saw)-1) && r.began >= r.q.stood() && r.q.clock.Now() <= r.began+r.q.times.Timeout()
}

// lacking counts the masters that certainly do not hold a grant. A frozen key may hide a copy.
func (r *repair) lacking(g *held) (n int) {
	for place := range r.saw {
		s := &r.saw[place]
		if !s.heard {
			continue
		}
		holdsOtherGrant := s.kind == Text && (s.token != g.token || !s.id.Matches(g.id))
		if s.kind == Absent || holdsOtherGrant {
			n++
		}
	}
	return n
}
