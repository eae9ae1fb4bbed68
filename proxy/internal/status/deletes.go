package status

import (
	"strings"

	"redlock-proxy/internal/grants"
)

// A plain DEL names no token, so only its connection or host shows whose release it is.

// deleted notes a DEL that removed a lock. If token is nil, that lock is taken to be the key's
// latest grant. It reports whether the lock was granted here.
func (j *Journal) deleted(c *Command, key, token []byte) bool {
	lock, known := j.grants.Latest(grants.HashKey(c.DB, key))
	if !known {
		return false
	}
	if token != nil {
		lock.Token = grants.Hash(token)
	}
	noteReleased(c, lock)
	var holder grants.Grant
	j.grants.Update(lock, func(g *grants.Grant) {
		// Another client may have acquired the key again since this command was read.
		if g.Granted <= j.grants.Time(c.Read) || g.Client == c.Client.ID() {
			holder = *g
			g.Disown()
		}
	})
	if !c.Carry { // a carried lock is still held, so a drain must wait for its release
		j.grants.MarkDeleted(lock.Key)
	}
	j.noteHold(c, key, &holder)
	if old := j.grants.TakeLapsed(lock.Key); j.isFormerHolder(c.Client, &old, &holder) {
		j.noteOverrun(c, key, &old, overrunTaken, "it deleted another client's lock")
	}
	return holder.Unreleased()
}

// deletedNothing notes a DEL of an absent key.
func (j *Journal) deletedNothing(c *Command, key []byte) {
	if old := j.grants.TakeLapsed(grants.HashKey(c.DB, key)); j.isGrantee(c.Client, &old) {
		what, text := overrunOf(false, old.Superseded)
		j.noteOverrun(c, key, &old, what, text)
	}
}

func (j *Journal) isGrantee(c Client, g *grants.Grant) bool {
	return g.Server == j.server && g.Client == c.ID()
}

// isFormerHolder reports whether a client held the old grant rather than the current one.
func (j *Journal) isFormerHolder(c Client, old, current *grants.Grant) bool {
	if old.Server != j.server || j.isGrantee(c, current) {
		return false
	}
	host := hostOf(c.Addr())
	if old.Client == c.ID() {
		return true
	}
	if !current.Unreleased() || old.Holder == nil || current.Holder == nil {
		return false
	}
	// A pool may release over another connection, so the host decides if another host has the lock now.
	return host == hostOf(old.Holder.Addr) && host != hostOf(current.Holder.Addr)
}

func hostOf(addr string) string { return addr[:max(strings.LastIndexByte(addr, ':'), 0)] }
