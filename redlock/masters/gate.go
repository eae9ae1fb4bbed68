package masters

import (
	"sync/atomic"
	"time"
)

// gate is what the workers of one database know about the quorum as a whole. Only the
// reconciler changes it, under its mutex.
type gate struct {
	state      atomic.Int32
	aloneSince atomic.Int64
}

const (
	gateUndecided int32 = iota // not every master has been tried: calls wait
	gateNoQuorum               // calls are refused, because their keys would prevent bootstrap
	gateFounded                // a quorum exists: calls are sent
)

// ready reports whether calls may leave the queue.
func (g *gate) ready() bool { return g.state.Load() != gateUndecided }

// founded reports whether calls may be sent. It implies ready.
func (g *gate) founded() bool { return g.state.Load() == gateFounded }

// open makes the gate ready and reports whether its state changed.
func (g *gate) open(founded bool) bool {
	state := gateNoQuorum
	if founded {
		state = gateFounded
	}
	return g.state.Swap(state) != state
}

// alone returns the Clock time since which too few masters vote to grant anything, or 0.
func (g *gate) alone() int64 { return g.aloneSince.Load() }

// startAlone begins such a period, unless one is in progress.
func (g *gate) startAlone(now time.Duration) { g.aloneSince.CompareAndSwap(0, int64(now)) }

func (g *gate) endAlone() { g.aloneSince.Store(0) }

// counts reports whether a batch that was encoded when alone returned this value may vote.
// It may not once that period has ended, because it did not raise the max-expiry watermark.
func (g *gate) counts(alone int64) bool { return alone == 0 || alone == g.alone() }
