package forward

import (
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/migrate/moving"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/resp"
)

// A transaction stays on the side where it began. If its keys may have moved since, it is
// queued there as usual, and discarded at EXEC.

var errMovedTransaction = fault.Aborted(fault.New(fault.Migration, "redlock-proxy: locks are moving, and the phase changed after MULTI; nothing was changed, try again"))

// homeOf returns the side on which a term creates locks.
func homeOf(t *moving.Term) data.Side {
	if t.Place() == membership.OnData || t.Place() == membership.ToData {
		return data.Data
	}
	return data.Locks
}

// txMoved reports whether the transaction's keys may have moved before the routed command's term.
func (c *Conn) txMoved() bool {
	completed := c.term.Phase == c.txTerm.Phase+1 && homeOf(c.term) == homeOf(c.txTerm)
	return c.term.Phase != c.txTerm.Phase && !completed
}

// routeExec sets the term of an EXEC whose transaction uses locks.
func (c *Conn) routeExec() {
	if c.tx.Failed() {
		return
	}
	if c.term, c.err = c.awaitTerm(); c.term == nil || c.txMoved() {
		c.term, c.mode = nil, abortMoved
	}
}

// serveMoved answers EXEC as after a change of a watched key. Without WATCH, clients expect no nil.
func (c *Conn) serveMoved(slot *pipeline.Slot) {
	watching := c.watched != nil || c.locks.Watching()
	c.Discard()
	c.locks.Unwatch()
	c.tx.Reset()
	switch {
	case c.err != nil:
		slot.Reject(fault.Aborted(c.err))
	case watching:
		slot.Answer(resp.AppendNullArray(slot.Reply, slot.Proto))
	default:
		slot.Reject(errMovedTransaction)
	}
}
