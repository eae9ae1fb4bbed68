// Package admission keeps a burst of commands from overloading the masters.
//
// A grant is valid only shortly after its round began. Rounds that queue for longer are
// rolled back and repeated, which adds to the load until none succeeds. So clients wait at
// a [Gate] instead, before their commands' TTLs and timeouts begin.
//
//	if g.TryReserve(1) || g.Reserve(1, admission.Ordinary, cancel) {
//		start() // calls Enter or BeginTask
//		g.Unreserve(1)
//	}
//
// The rules:
//
//   - The load is the undecided rounds, or the register's tasks if those need more (tasks.go),
//     plus the reservations of commands that are about to start.
//   - The limit on the load follows the latency of rounds (limit.go).
//   - Clients wait in FIFO order, and holders in a faster lane (queue.go).
//   - Nobody waits while a majority is down or silent, so an outage fails commands promptly.
package admission

import (
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/internal/invariant"
	"redlock-proxy/internal/timing"
)

// Gate limits the load on the masters of one database. It is safe for concurrent use.
type Gate struct {
	now       func() time.Duration
	reachable func() bool
	times     timing.Intervals

	rounds   atomic.Int64
	reserved atomic.Int64
	progress atomic.Int64 // when a round was last answered, or the gate was last idle
	limit    limit
	queue    queue
	tasks    tasks
	retrying sync.Mutex
}

// New returns a gate. reachable reports false while a majority is known to be down.
func New(now func() time.Duration, times timing.Intervals, reachable func() bool) *Gate {
	g := &Gate{now: now, times: times, reachable: reachable}
	g.limit.init(times)
	g.queue.silentSince = -1
	return g
}

// Enter counts a round that begins now. It never blocks.
func (g *Gate) Enter(now time.Duration) {
	if g.rounds.Add(1) == 1 {
		g.progress.Store(int64(now))
	}
	g.limit.use(now, g.load())
}

// Leave ends a round. If the masters answered it, its duration adjusts the limit.
func (g *Gate) Leave(answered bool, began, roundTrip, slack time.Duration) {
	rounds, waiting := g.rounds.Add(-1), g.queue.length.Load() > 0
	if answered && (rounds > 0 || waiting) {
		now := g.now()
		g.progress.Store(int64(now))
		g.limit.adjust(now, now-began, roundTrip, slack, waiting || g.queue.passedAt.Load() > int64(began))
	}
	g.dispatch()
}

func (g *Gate) load() int64 { return max(g.rounds.Load(), g.tasks.rounds()) + g.reserved.Load() }

// Full reports whether the load has reached the limit.
func (g *Gate) Full() bool { return g.load() >= g.limit.Load() }

// TryReserve reserves n rounds, unless the caller would have to wait. Any room suffices.
func (g *Gate) TryReserve(n int) bool {
	if g.queue.length.Load() > 0 || g.Full() {
		return false
	}
	g.reserved.Add(int64(n))
	return true
}

// Unreserve returns reserved rounds, which have begun or are not needed.
func (g *Gate) Unreserve(n int) {
	left := g.reserved.Add(-int64(n))
	if invariant.Enabled {
		invariant.Assert(left >= 0, "a reservation at the gate is returned once")
	}
	g.dispatch()
}

// Serialize wraps the retry of a round that no quorum answered, so that such retries run one at a
// time. Thousands at once would starve the goroutines that restore the connections.
func (g *Gate) Serialize(retry func()) func() {
	return func() {
		g.retrying.Lock()
		defer g.retrying.Unlock()
		retry()
	}
}
