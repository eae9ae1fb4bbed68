package keystore

import (
	"slices"

	"redlock-proxy/redlock/register"
)

// A late reply can restart the age of a group's value (renew.go), which would bring back a key that
// another client has seen expire. A task that finds a key expired therefore writes the value once, even
// if it only reads. The value then shows the expiry whatever its age, and the late reply fails.

// noteExpiries makes the present step write the value if a key that a task has used has expired since
// the last write.
func (g *group) noteExpiries(accessed []Access) {
	if g.view.Full || g.s.r.Off.Expired {
		return // a read must not fail for lack of memory
	}
	if g.meta.Intent != nil {
		return // the task starts again after that transaction
	}
	if slices.ContainsFunc(accessed, func(a Access) bool { return g.Keys.HasExpired(a.Key) }) {
		g.mustWrite, g.showedExpiry = true, true
	}
}

// mayHaveShownExpired reports whether a task may have found a key expired that is still in its grace.
func (g *group) mayHaveShownExpired(key []byte) bool {
	ttl, left := g.Keys.Lifetime(key)
	if ttl == 0 || left > 0 || g.s.r.Off.Expired {
		return false
	}
	isStored := !g.Keys.HasExpired(key)
	return isStored || g.showedExpiry
}

// isRevived reports whether a key that a run has found absent exists now. A late reply restarts TTLs
// without changing the group's version.
func (g *group) isRevived(a Access) bool {
	ttl, left := g.Keys.Lifetime(a.Key)
	exists := left > 0 || ttl == 0 && g.Keys.LifeOf(a.Key) > 0
	return a.wasFree() && exists
}

// reread is the step that reads a group again after a run that has written nothing. The first read
// stores no expiry, because a new version would turn that run into a transaction.
func (p *spread) reread(g *group, accessed []Access) register.Result {
	g.noteExpiries(accessed)
	r := p.snapshot(g)
	r.Reply.(*snapshot).revived = slices.ContainsFunc(accessed, g.isRevived)
	return r
}
