package absence

import (
	"sync/atomic"
	"time"
)

// A command that was sent during a cut arrives with TCP's next retransmission. The pauses between
// retransmissions double, so that can take as long again as the cut has lasted.
const (
	// longestRetransmission is the limit of those pauses in Linux and Windows.
	longestRetransmission = 2 * time.Minute
	// retransmissionMargin covers the first pause, and the part of the cut that the proxy did not notice.
	retransmissionMargin = time.Second
	// catchUpTime is how long TCP may take to deliver the remaining bytes, once some have arrived.
	catchUpTime = 250 * time.Millisecond
)

// replacement is the finding that another proxy has served during an absence. Times are on the Clock.
type replacement struct {
	found     time.Duration
	delivered time.Duration // by then, everything that was sent during the absence has arrived
}

func newReplacement(since, now time.Duration, previous *replacement) *replacement {
	r := &replacement{found: now, delivered: now + min(now-since, longestRetransmission) + retransmissionMargin}
	if previous != nil {
		r.delivered = max(r.delivered, previous.delivered)
	}
	return r
}

// Connection is the proxy's side of a client's connection.
type Connection interface {
	// Departed reports whether the client can no longer be waiting for a reply. It must not block.
	Departed() bool
}

// Client says which commands of one connection can date from an absence. A nil Client has none.
type Client struct {
	monitor   *Monitor
	conn      Connection
	usesLocks atomic.Bool
	// follows is the latest replacement that the connection's input is known to follow. The
	// connection is outdated while the monitor has a later one.
	follows atomic.Pointer[replacement]

	// Only the connection's reader uses these.
	read      time.Duration // when it read the present batch
	arrived   time.Duration // when that batch may have arrived, at the earliest
	backlog   time.Duration // how long the next batch may have waited for the reader
	receiving *replacement  // since which input has arrived
	caughtUp  time.Duration // by then, the rest of that input has arrived too
}

// Accept returns the client of a new connection.
func (m *Monitor) Accept(conn Connection) *Client {
	if m == nil {
		return nil
	}
	c := &Client{monitor: m, conn: conn}
	c.follows.Store(m.replaced.Load())
	m.accepted.Add(1)
	return c
}

// Share returns a client for an in-process connection that runs lock commands on behalf of this one.
func (c *Client) Share() *Client {
	if c == nil {
		return nil
	}
	inner := &Client{monitor: c.monitor, conn: c.conn}
	inner.follows.Store(c.follows.Load())
	inner.usesLocks.Store(true)
	return inner
}

func (c *Client) isOutdated() bool { return c.follows.Load() != c.monitor.replaced.Load() }

// MustClose reports whether the connection has used locks before the proxy was replaced.
func (c *Client) MustClose() bool { return c != nil && c.usesLocks.Load() && c.isOutdated() }

// Received notes that the reader has read a batch of commands. An outdated connection that has not
// used locks becomes current with the first batch that cannot date from the absence.
func (c *Client) Received() {
	if c == nil {
		return
	}
	c.read = c.monitor.cfg.Clock.Now()
	c.arrived = c.read - c.backlog
	r := c.monitor.replaced.Load()
	if r == c.follows.Load() || c.usesLocks.Load() || c.arrived < r.found {
		return
	}
	if c.receiving != r {
		c.receiving, c.caughtUp = r, min(c.read+catchUpTime, r.delivered)
	}
	if c.arrived >= c.caughtUp {
		c.follows.Store(r)
	}
}

// ReadAt returns the Clock time at which the reader read the present batch. Reader only.
func (c *Client) ReadAt() time.Duration {
	if c == nil {
		return 0
	}
	return c.read
}

// Served notes that the reader is ready for the next batch. more says that it has read a part of
// that batch together with the present one.
func (c *Client) Served(more bool) {
	switch {
	case c == nil:
	case !c.isOutdated():
		c.backlog = 0
	case more:
		c.backlog = c.monitor.cfg.Clock.Now() - c.arrived
	default:
		c.backlog = c.monitor.cfg.Clock.Now() - c.read
	}
}

// Verdict says what becomes of a lock command that is about to start.
type Verdict uint8

// The verdicts.
const (
	Start Verdict = iota
	Wait          // call [Origin.Await], and ask again
	Drop          // close the connection
)

// Admit decides about a command on the lock keys of a database.
func (c *Client) Admit(db int) Verdict {
	if c == nil {
		return Start
	}
	m := c.monitor
	if !c.usesLocks.Load() {
		c.usesLocks.Store(true)
	}
	// In an outage the command fails as usual, or its [Origin] holds it after its first read.
	if now := m.cfg.Clock.Now(); m.holds(db, now) && !m.isInOutage(db, now) {
		return Wait
	}
	if c.isOutdated() {
		return Drop
	}
	m.NoteService()
	return Start
}
