package absence

import (
	"time"

	"redlock-proxy/internal/timing"
)

// ShortestPatience is how long a client is assumed to wait for a reply. A shorter pause of the
// proxy must not cost a release.
const ShortestPatience = time.Second

// shortestMove is how long a client is assumed to need to give up on a release, and to lock again
// through another proxy. It is two seconds, less the error of the estimates.
const shortestMove = 1900 * time.Millisecond

// Origin is the connection and the database of a command that has started. It is safe for concurrent
// use, and may outlive the connection. The zero value is for the proxy's own work, which never waits.
//
// A released type has a field of this type, so each new method would become a permanent name.
type Origin struct {
	client *Client
	db     int

	fixedDeadline bool
	hashLock      bool
}

// In returns the origin of the client's commands in a database.
func (c *Client) In(db int) Origin { return Origin{client: c, db: db} }

// WithFixedDeadline is [Client.In] for a command whose client relies on a reply by its deadline.
func (c *Client) WithFixedDeadline(db int) Origin {
	return Origin{client: c, db: db, fixedDeadline: true}
}

// OnHashLock is [Client.In] for a command on a hash lock.
func (c *Client) OnHashLock(db int) Origin { return Origin{client: c, db: db, hashLock: true} }

// Resumed returns the Clock time at which the proxy's latest pause ended, from which the command may
// take its time again. It returns [timing.NeverPaused] if the command may not.
func Resumed(o Origin) time.Duration {
	if o.client == nil || o.fixedDeadline || o.client.monitor.stopped.Load() {
		return timing.NeverPaused
	}
	m := o.client.monitor
	return m.pauses.Resumed(m.cfg.Clock.Now())
}

// Held reports whether the command must not act on what it has read at a Clock time, either for the
// moment or because it is [Origin.Dropped].
func (o Origin) Held(at time.Duration) bool {
	return o.client != nil && (o.client.monitor.holds(o.db, at) || o.Dropped())
}

// Dropped reports whether the command must never act again, because the proxy was replaced and the
// client may have given up on it.
func (o Origin) Dropped() bool {
	c := o.client
	if c == nil {
		return false
	}
	// Redisson repeats its commands through the new leader, before it closes the old connections.
	if o.hashLock && c.IsOutdated() && c.monitor.wasDeposed() {
		c.dropped.Store(true)
	}
	return c.isDropped()
}

// waitedThrough returns the latest replacement if the proxy found it after it had read a command, or nil.
func (o Origin) waitedThrough(arrived time.Duration) *replacement {
	if o.client == nil {
		return nil
	}
	if r := o.client.monitor.replaced.Load(); r != nil && arrived < r.found {
		return r
	}
	return nil
}

// EarliestRelock applies to a command that has waited through an absence in which the proxy was
// replaced. It returns the Clock time from which its client may have locked again, without closing
// the connection. arrived is when the proxy read the command.
func EarliestRelock(o Origin, arrived time.Duration) (at time.Duration, waited bool) {
	switch r := o.waitedThrough(arrived); {
	case r == nil:
		return 0, false
	case r.cutOff: // the client may have closed the connection
		return arrived + ShortestPatience, true
	}
	return arrived - time.Duration(o.client.unreadFor.Load()) + shortestMove, true
}

// MayLackClose reports whether a command has outlasted a client's patience in a cut, during which the
// proxy was replaced. Its client may have closed the connection, although that has not arrived yet.
func MayLackClose(o Origin, arrived time.Duration) bool {
	r := o.waitedThrough(arrived + ShortestPatience)
	return r != nil && r.cutOff
}

// Departed reports whether the client of a command has closed the connection, or was disconnected. It
// also returns the Clock time since which the client may have used another proxy: the command's
// arrival, or the end of a later absence in which the other proxies have denied serving.
func (o Origin) Departed(arrived time.Duration) (since time.Duration, departed bool) {
	if o.client == nil || !o.client.conn.Departed() {
		return 0, false
	}
	m := o.client.monitor
	m.mu.Lock()
	defer m.mu.Unlock()
	return max(arrived, m.denied), true
}
