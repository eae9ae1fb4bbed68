package masters

import (
	"redlock-proxy/redlock/masters/internal/stamp"
	"redlock-proxy/redlock/membership"
	"slices"
)

// If durable masters are away together, the first to return is readmitted from disk, with every
// lock whose release it missed. The resync of the next must not give those a quorum. So it trusts
// its target's disk, as the proxy would have if the masters had returned in the other order.

// absence is what this proxy has seen since a master last voted.
type absence struct {
	outage   bool     // too few masters voted for a resync at some time
	returned bool     // it came back after that, and the members have not all voted since
	present  []uint64 // by master, the generation that was admitted when this one left; 0 for none, or if returned
}

// noteAbsences follows a decision. s.mu is held.
func (s *reconciler) noteAbsences(views []membership.View, plan *membership.Plan, outage bool) {
	present, complete := make([]uint64, len(views)), plan.Votes() == len(plan.Voters.Masters)
	for i := range views {
		status, a := &plan.Statuses[i], s.absences[i]
		admitted := status.Serial > 0 || status.Cause == membership.Waits
		if complete {
			a.returned = false // only now, because repair needs every member to remove a leftover
		} else if !a.returned {
			a.returned = admitted && a.outage && a.present[i] != views[i].Generation
		}
		if admitted && !a.returned {
			present[i] = views[i].Generation
		}
		if status.Serial > 0 || outage && a.present == nil { // nil: it left before this proxy started
			a.present = present
		}
		a.outage = status.Serial == 0 && (a.outage || outage)
		s.absences[i] = a
	}
}

// trust returns the values of [resync.Job.Intact] and [resync.Job.Doubted]. It takes an outage,
// so that a single restart does not depend on an honest fsync.
func (s *reconciler) trust(r *restoration, to peer, sources []peer) (intact bool, away membership.Bitset) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.absences[to.u.number]
	if s.off.Doubt {
		return false, 0
	}
	if !a.outage && !s.off.Outage {
		return false, 0
	}
	if !s.restartedIntact(r, to) {
		return false, 0
	}
	for i, p := range sources {
		if n := p.u.number; n >= len(a.present) || a.present[n] != p.conn.generation || s.off.Stayed {
			away.Set(i)
		}
	}
	r.trusted = true
	return true, away
}

// restartedIntact reports whether nothing but one restart has ended a master's vote, and its disk
// has the newest known stamp of that vote. Another proxy may have noticed the restart. s.mu is held.
func (s *reconciler) restartedIntact(r *restoration, p peer) bool {
	f, v := p.conn.facts, p.u.view()
	member := slices.Index(s.config.Voters.Masters, p.u.number)
	loaded, err := s.config.Parse(f.end.record)
	if member < 0 || err != nil {
		return false
	}
	// The disk is trusted only if the master could also be readmitted by persistence.
	survived := f.durable && v.Stepped == ""
	if !survived && !s.off.Survived {
		return false
	}
	if _, ok := stamp.Renumber(s.set, member, loaded.SetName()); !ok {
		return false // it missed a membership change
	}
	known := s.stamps.list().Of(s.set, member)
	last := known.Admission
	if s.off.Matches {
		return true
	}
	restartedOnce := last.Admits() && last.Identity != f.id.String() && r.loss.By.Serial == last.Serial+1
	if !restartedOnce {
		return false
	}
	// An old disk image has the stamp of another admission, or an earlier stamp of this one.
	return f.stamp.Admission == last && !f.stamp.Before(known)
}
