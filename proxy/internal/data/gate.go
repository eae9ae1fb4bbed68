package data

import (
	"context"
	"time"
)

// contactGap is how long the monitor may go without an answer before the server counts as lost, although no
// probe has failed. That happens if the proxy's host is paused.
const contactGap = 5 * time.Second

// Gate may delay or reject a new connection for clients. It gets the time at which the server last came back,
// which is zero if the proxy has never lost it.
type Gate func(ctx context.Context, regained time.Time) error

// GateConnections sets the gate.
func (r *Redis) GateConnections(gate Gate) { r.gate.Store(&gate) }

func (r *Redis) passGate(ctx context.Context) error {
	gate := r.gate.Load()
	if gate == nil {
		return nil
	}
	r.mu.Lock()
	regained := r.contact.regainedBy(time.Now())
	r.mu.Unlock()
	return (*gate)(ctx, regained)
}

// contact is when the server has answered.
type contact struct {
	probed   time.Time // the last successful probe
	regained time.Time // the first answer after a failure or a gap
}

// regainedBy returns when the server came back, given that it answers now. A client can reach it before the monitor.
func (c *contact) regainedBy(now time.Time) time.Time {
	if !c.probed.IsZero() && now.Sub(c.probed) > contactGap {
		return now
	}
	return c.regained
}

func (r *Redis) noteContact() {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.contact = contact{probed: now, regained: r.contact.regainedBy(now)}
}
