package discovery

import (
	"context"
	"errors"
	"os"
	"time"

	"redlock-proxy/internal/dial"
)

// Clients notice a killed leader at once, and ask for the leader long before its heartbeats are
// missed. A standby therefore keeps a connection to the leader, which breaks when theirs do.

// linkProbeEvery keeps the link from becoming idle.
const linkProbeEvery = 2 * interval

// brokenLink records the loss of a connection that had worked.
type brokenLink struct {
	leader string // ID
	at     uint64 // this proxy's Seq
}

// Disconnected reports whether the connection to a view's leader has broken. A leader that keeps
// its place for longer than a failover takes is alive, and only its Sentinel port is out of reach.
func (m *Monitor) Disconnected(v *View) bool {
	b := m.broken.Load()
	return b != nil && b.leader == v.Leader.ID && v.Self.Seq < b.at+2*downAfter
}

// linkLeaders keeps a connection to whichever peer leads, until ctx ends.
func (m *Monitor) linkLeaders(ctx context.Context) {
	for ctx.Err() == nil {
		term, end := context.WithCancel(ctx)
		m.endTerm.Store(&end) // before reading the view, so that no change is missed
		if v := m.View(); v.Leader.ID != v.Self.ID && m.link(term, v.Leader) && term.Err() == nil {
			m.broken.Store(&brokenLink{v.Leader.ID, m.View().Self.Seq})
		}
		dial.Pause(term, interval)
		end()
	}
}

// relink ends the link to the previous leader.
func (m *Monitor) relink() {
	if end := m.endTerm.Load(); end != nil {
		(*end)()
	}
}

// link returns when the connection fails or ctx ends, and reports whether it had worked.
func (m *Monitor) link(ctx context.Context, leader Heartbeat) (worked bool) {
	m.ask(ctx, leader, func(conn *dial.Conn, _ Heartbeat) (again bool) {
		worked = true
		m.broken.Store(nil)
		_ = conn.SetDeadline(time.Now().Add(linkProbeEvery)) // if it fails, so does the read
		again = errors.Is(conn.Await(), os.ErrDeadlineExceeded)
		_ = conn.SetDeadline(time.Now().Add(dial.Timeout))
		return again
	})
	return worked
}
