package redlock

import (
	"redlock-proxy/redlock/internal/optional"
	"redlock-proxy/redlock/membership"
)

// allVote makes voters of all masters, in their order.
func allVote(all []Master) *membership.Voters {
	v := &membership.Voters{}
	for i, m := range all {
		v.Masters, v.Names = append(v.Masters, i), append(v.Names, m.Name())
	}
	return v
}

// Voters are the masters that decide at present.
func (q *Quorum) Voters() *membership.Voters { return q.voters.Load() }

// SetVoters changes who decides. What was sent before gets no more votes.
func (q *Quorum) SetVoters(v *membership.Voters) {
	q.votersSince.Store(int64(q.clock.Now()))
	q.voters.Store(v)
}

// at is the master at a place, or nil.
func (q *Quorum) at(v *membership.Voters, place int) Master {
	if v.Masters[place] == membership.Nobody {
		return nil
	}
	return q.masters[v.Masters[place]]
}

// send queues a call at the master of a place.
func (q *Quorum) send(v *membership.Voters, place int, c *Call) bool {
	m := q.at(v, place)
	return m != nil && m.Send(c)
}

// down is why the master at a place does not vote; empty if it does.
func (q *Quorum) down(v *membership.Voters, place int) string {
	if m := q.at(v, place); m != nil {
		return m.Down()
	}
	return membership.ReasonUnknownMember
}

// responsive is [Poll.Responsive] for any round.
func (q *Quorum) responsive(v *membership.Voters, place int, a *Answer, early bool) bool {
	if a != nil {
		return a.Status == Answered || a.Status == Failed
	}
	if m, ok := q.at(v, place).(optional.Connector); ok {
		return early && m.Connected()
	}
	return early && q.down(v, place) == ""
}

// up returns the places of v whose masters are not down.
func (q *Quorum) up(v *membership.Voters) (places membership.Bitset) {
	for place := range v.Masters {
		if q.down(v, place) == "" {
			places.Set(place)
		}
	}
	return places
}
