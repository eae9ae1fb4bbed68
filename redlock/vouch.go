package redlock

import (
	"slices"

	"redlock-proxy/redlock/membership"
)

// A frozen key refuses the offers of a completion. If a granting master then fails, the register
// sees too few copies to adopt the grant, and too many to ignore it. The granting proxy therefore
// runs the adoption itself, and vouches for the quorum.
//
// The register's read takes the place of the witnesses' read: only masters that have never had a
// copy may lack the grant. They get none meanwhile, because repair leaves frozen keys alone.

// SetAdopter sets the function that makes the register decide the grants at a key. It must be called
// before the first operation.
func (q *Quorum) SetAdopter(adopt func(key []byte, done func(decided bool))) { q.adopt = adopt }

// vouch is the last stage of a completion that a freeze has shut out. No offer is in flight.
func (c *completion) vouch(decided bool) {
	q := c.repair.q
	c.mu.Lock()
	wanted := !decided && c.lacking != 0 && c.hasTime()
	c.vouching = wanted && q.adopt != nil && !q.off.Vouch
	vouching := c.vouching
	c.mu.Unlock()
	if !vouching {
		c.end()
		return
	}
	// The command that froze the key usually adopts the grant during this pause.
	q.clock.AfterFunc(q.times.Resend(), func() {
		if key := c.repair.d.key; q.anyCompletion(key, func(other *completion) bool { return other == c }) {
			q.adopt(key, c.vouch)
		} else {
			c.end() // the lock is released
		}
	})
}

// Vouches reports whether this proxy knows that a grant holds its key, although the masters at some
// places have no copy.
func (p *Poll) Vouches(g Grant, lacking membership.Bitset) bool {
	return p.q.anyCompletion(g.Key, func(c *completion) bool {
		return c.grant.token == string(g.Token) && c.grant.id == g.ID && c.explains(p.voters, lacking)
	})
}

// explains reports whether the masters at some places have never had a copy of the grant.
func (c *completion) explains(voters *membership.Voters, places membership.Bitset) bool {
	q := c.repair.q
	c.mu.Lock()
	defer c.mu.Unlock()
	for place, master := range voters.Masters {
		own := slices.Index(c.repair.voters.Masters, master)
		if !places.Has(place) {
			continue
		}
		// Any other master may have lost its copy to a release.
		neverHadCopy := own >= 0 && c.lacking.Has(own)
		if !neverHadCopy && !q.off.Witnessed {
			return false
		}
	}
	return c.vouching && c.lacking != 0 && c.hasTime()
}
