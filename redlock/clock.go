package redlock

import (
	"context"
	"time"
)

// Only this file uses real time or blocks. The simulation needs none of it.

// SystemClock is the monotonic clock of the process.
func SystemClock() Clock { return systemClock{time.Now()} }

type systemClock struct{ start time.Time }

func (c systemClock) Now() time.Duration { return time.Since(c.start) }

func (c systemClock) AfterFunc(d time.Duration, f func()) {
	if d <= 0 {
		go f() // cheaper than a timer
		return
	}
	time.AfterFunc(d, f)
}

func systemWall() int64 { return time.Now().UnixMicro() }

// Run runs a swap for the proxy itself and waits for the outcome. A failed acquire is rolled back.
func (q *Quorum) Run(s Swap) Outcome {
	done := make(chan Outcome, 1)
	q.Start(&Op{Swap: s, private: true, Done: func(op *Op) {
		if q.Claim(op) {
			q.Settle(op)
			done <- op.Outcome
		}
	}}, 0)
	return <-done
}

// Drain waits until every master has answered what was sent to it, undos
// included, or ctx ends.
func (q *Quorum) Drain(ctx context.Context) {
	ticker := time.NewTicker(drainPeriod)
	defer ticker.Stop()
	for q.outstanding.Load() > 0 {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

const drainPeriod = 5 * time.Millisecond
