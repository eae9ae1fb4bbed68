package status

import (
	"slices"
	"time"

	"redlock-proxy/internal/grants"
	"redlock-proxy/proxy/internal/locktrace"
	"redlock-proxy/redlock"
)

// A command in the register has uses in place of swaps. They go to the same tables.

// Using is [Journal.Replying] for a command in the register.
func (j *Journal) Using(c *Command, uses []locktrace.Use, now time.Time) {
	for i := range uses {
		switch u := &uses[i]; u.Action {
		case locktrace.Acquired:
			j.granted(c, u.Key, u.Owner, u.TTL, acquire, now)
		case locktrace.Extended:
			j.granted(c, u.Key, u.Owner, u.TTL, renewal, now)
		case locktrace.Released, locktrace.Removed:
			if j.returned(c, u.Key, u.Owner, redlock.Delete, &redlock.State{}, &redlock.Outcome{Case: redlock.CaseMine}) {
				u.Action = locktrace.Released
			}
		case locktrace.Deleted:
			if !u.Exists {
				j.deletedNothing(c, u.Key)
			} else if j.deleted(c, u.Key, nil) {
				u.Action = locktrace.Released
			}
		case locktrace.Denied:
			j.restarted(c, u)
		case locktrace.Missed:
			// A script that succeeds may also look up owners that hold nothing.
			if _, known := j.Left(c.DB, u.Key, u.Owner); known || !slices.ContainsFunc(uses, func(u locktrace.Use) bool { return u.Action <= locktrace.Released }) {
				j.noteMiss(c, u.Key, u.Owner, u.Exists)
			}
		}
	}
}

// restarted forgets an expired grant whose owner is acquiring again. Redisson's owner is a
// thread, whose check after a denied acquire is not an overrun.
func (j *Journal) restarted(c *Command, u *locktrace.Use) {
	j.grants.Update(grants.LockOf(c.DB, u.Key, u.Owner), func(g *grants.Grant) {
		if g.Expiry < j.grants.Time(c.Read) {
			g.Expiry = 0
			g.Disown()
		}
	})
}

// Used logs and counts the uses that [Journal.Using] has seen, once the reply is in the client's socket.
func (j *Journal) Used(c *Command, uses []locktrace.Use, now time.Time) {
	for i := range uses {
		switch u := &uses[i]; u.Action {
		case locktrace.Acquired:
			j.logLock(c, u.Key, logTaken)
		case locktrace.Released:
			j.logLock(c, u.Key, logReleased)
		case locktrace.Denied:
			j.noteDenial(c, u.Key, now)
		}
	}
}
