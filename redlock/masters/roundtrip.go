package masters

import (
	"sync/atomic"
	"time"
)

const (
	// roundTripPeriod is the least time for which a sample is remembered.
	roundTripPeriod = 200 * time.Millisecond
	// callCost is the most that one call adds to its batch, on a slow and busy machine.
	callCost = 100 * time.Microsecond
)

// roundTrip estimates the network delay to a master and back. It is the minimum over
// two periods, so a stall or a queue is not mistaken for distance.
type roundTrip struct {
	estimate atomic.Int64

	// Guarded by upstream.mu.
	current, previous time.Duration
	periodEnd         time.Duration
}

func (r *roundTrip) get() time.Duration { return time.Duration(r.estimate.Load()) }

// rising reports whether the latest samples are higher and await confirmation.
func (r *roundTrip) rising() bool { return r.current > r.previous*5/4+2*time.Millisecond }

// observe adds the sample of one batch. A large batch raises the estimate only by as
// much as its size cannot explain.
func (r *roundTrip) observe(sent, received time.Duration, calls int) {
	took := received - sent
	sample := min(max(r.get(), took-time.Duration(calls)*callCost), took)
	switch {
	case r.periodEnd == 0:
		r.previous, r.current = sample, sample
		r.periodEnd = received + roundTripPeriod
	case received >= r.periodEnd:
		r.previous, r.current = r.current, sample
		r.periodEnd = received + roundTripPeriod
	case sample < r.current:
		r.current = sample
	default:
		return
	}
	r.estimate.Store(int64(min(r.previous, r.current)))
}

// RoundTrip tells the quorum how far away the master is, and whether to expect its vote.
func (u *upstream) RoundTrip() (d time.Duration, responsive bool) {
	return u.roundTrip.get(), !u.unresponsive.Load() && !u.refusing.Load()
}
