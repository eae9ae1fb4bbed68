// Package admission keeps a burst of commands from overloading the masters.
//
// A grant is valid only shortly after its round began. Rounds that queue for longer are
// rolled back and repeated, which adds to the load until none succeeds. So clients wait at
// a [Gate] instead, before their commands' TTLs and timeouts begin.
//
// The gate limits the undecided rounds. The limit rises while clients wait and rounds are
// quick, and falls when rounds use up a third of their slack. It does not apply while the
// masters are silent, so an outage still fails every command promptly.
package admission

import (
	"sync/atomic"
	"time"
)

const (
	minLimit     = 64
	initialLimit = 256
	maxLimit     = 8192
	// minPace raises the minimum by one round for so much round trip, so that a distant link
	// that jitters is not throttled.
	minPace = 200 * time.Microsecond
)

// Gate counts undecided rounds. It is safe for concurrent use.
type Gate struct {
	now      func() time.Duration
	patience time.Duration

	rounds   atomic.Int64
	limit    atomic.Int64
	progress atomic.Int64 // when a round was last answered, or the gate was last idle
	waitedAt atomic.Int64 // when a client last stopped waiting

	line    chan struct{} // filled by the first waiting client; the others queue for it
	waiting atomic.Int32  // clients
	room    chan struct{} // wakes the first
}

// New returns a gate that opens when no round has been answered for patience.
func New(now func() time.Duration, patience time.Duration) *Gate {
	g := &Gate{now: now, patience: patience, line: make(chan struct{}, 1), room: make(chan struct{}, 1)}
	g.limit.Store(initialLimit)
	return g
}

// Enter counts a round that begins now. It never blocks.
func (g *Gate) Enter(now time.Duration) {
	if g.rounds.Add(1) == 1 {
		g.progress.Store(int64(now))
	}
}

// Leave ends a round. If the masters answered it, its duration beyond the network's round
// trip is compared with its slack to adjust the limit.
func (g *Gate) Leave(answered bool, began, roundTrip, slack time.Duration) {
	rounds, limit, waiting := g.rounds.Add(-1), g.limit.Load(), g.waiting.Load() > 0
	if answered && rounds > 0 {
		now := g.now()
		g.progress.Store(int64(now))
		least := minLimit + int64(roundTrip/minPace)
		switch queued := now - began - roundTrip; {
		case limit < least:
			g.limit.CompareAndSwap(limit, least)
		case queued > slack/3 && limit > least:
			g.limit.CompareAndSwap(limit, limit-1)
		case queued < slack/8 && limit < maxLimit && (waiting || g.waitedAt.Load() > int64(began)):
			g.limit.CompareAndSwap(limit, limit+1)
		}
	}
	if waiting && rounds < limit {
		select {
		case g.room <- struct{}{}:
		default:
		}
	}
}

// Full reports whether a client should call [Gate.Wait] before it starts a command.
func (g *Gate) Full() bool { return g.rounds.Load() >= g.limit.Load() && g.patienceLeft() > 0 }

func (g *Gate) patienceLeft() time.Duration {
	return time.Duration(g.progress.Load()) + g.patience - g.now()
}

// Wait blocks until there is room. Clients proceed in FIFO order.
func (g *Gate) Wait() {
	g.waiting.Add(1)
	defer g.waiting.Add(-1)
	g.line <- struct{}{}
	defer func() { <-g.line }()
	for g.Full() {
		select {
		case <-g.room:
		case <-time.After(g.patienceLeft()):
		}
	}
	g.waitedAt.Store(int64(g.now()))
}
