package masters

import (
	"slices"

	"redlock-proxy/redlock/membership"
)

// This file finds the evidence for limits that affect a master although it has lost no data.

// copyExcuse returns why a resync may give an intact master what the others hold at a key.
// Each reason needs a second fault.
func (m *simMaster) copyExcuse(key string) (why excuse, ok bool) {
	switch {
	case m.s.cfg.calm:
		return 0, false
	case !m.provablyIntact():
		return excuseUnproven, true
	}
	unseen := slices.ContainsFunc(m.s.proxies, func(p *simProxy) bool { return !p.links[m.index].outage || p.startedAt > m.restartedAt })
	stayed := slices.ContainsFunc(m.s.members(), func(o *simMaster) bool {
		held := o.held(key)
		return o != m && held.Lock() != nil && o.returnedAt < m.restartedAt
	})
	return excuseNoOverlap, unseen || stayed
}

// provablyIntact reports whether one durable restart is all that has happened to the master since
// a stamp that every proxy has received.
func (m *simMaster) provablyIntact() bool {
	last := m.stamp().Admission
	return !m.lost && m.durable && !m.promoted && m.restarts == 1 && m.admitted().Serial == last.Serial+1 &&
		!slices.ContainsFunc(m.links, func(l *simLink) bool { return l.shown.Admission != last || l.u.check.stepped != "" })
}

// noteOutage follows a decision of the link's proxy.
func (l *simLink) noteOutage() {
	r := l.proxy.reconciler
	if plan := (membership.Plan{Statuses: r.statuses}); plan.Statuses != nil {
		few := plan.Votes() < membership.EnoughPeers(len(r.set.Admitted))
		l.outage = plan.Statuses[l.index].Serial == 0 && (l.outage || few)
	}
}

// revoked reports whether the records have ended the master's vote, and no proxy knows that only a
// restart was the cause: there was a second one, a membership change, a moved address, a paused clock,
// or a proxy's death.
func (m *simMaster) revoked() bool {
	s := m.s
	forgotten := m.restarts == 1 && slices.ContainsFunc(s.proxies, func(p *simProxy) bool { return p.startedAt > m.restartedAt })
	return !m.admitted().Admits() && (m.restarts > 1 || forgotten || m.restarts == 1 && (m.promoted || m.overruled) || s.cfg.changes || s.count.stops > 0 || m.before != nil)
}

// admissionOverruled reports whether another member's record cancels the admission in the master's own.
// One proxy can readmit a master from disk while another claims it for a resync, and the claim wins.
func (m *simMaster) admissionOverruled() bool {
	config := membership.Config{Name: simQuorum, Parsed: &m.s.parsed}
	own, err := config.Parse(m.record())
	return err == nil && slices.ContainsFunc(m.s.members(), func(o *simMaster) bool {
		r, err := config.Parse(o.record())
		return err == nil && r.SameSet(own) && r.Deposes(own.Admitted, own.Place-1)
	})
}

// bothAbstain reports whether the only two masters are not durable, and have a placeholder at a key.
// The first cannot be decided before both vote, and the second master restarted too soon after that.
func bothAbstain(members []*simMaster, name string) bool {
	return len(members) == 2 && !slices.ContainsFunc(members, func(m *simMaster) bool {
		l := m.held(name).Frozen
		return m.durable || l == nil || !l.Tag.IsPlaceholder()
	})
}
