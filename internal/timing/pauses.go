package timing

import (
	"math"
	"sync/atomic"
	"time"
)

// ShortestPause is the gap between two ticks that shows a pause of the process.
const ShortestPause = 500 * time.Millisecond

// NeverPaused is earlier than any Clock time, and leaves room for arithmetic.
const NeverPaused = time.Duration(math.MinInt64 / 2)

// Pauses finds the pauses of the process from the ticks of a timer. Any goroutine may call Resumed,
// but its owner must serialize the other calls.
type Pauses struct {
	ticked  atomic.Int64
	resumed atomic.Int64 // since NeverPaused, so that the zero value has seen no pause
}

// Start precedes the first tick, and the first one after the timer was idle.
func (p *Pauses) Start(now time.Duration) { p.ticked.Store(int64(now)) }

// Tick notes that the process is running.
func (p *Pauses) Tick(now time.Duration) {
	p.resumed.Store(int64(p.Resumed(now) - NeverPaused))
	p.ticked.Store(int64(now))
}

// Resumed returns the Clock time at which the latest pause ended, or [NeverPaused]. It does not rely on
// the next tick, because other goroutines can run first after a pause.
func (p *Pauses) Resumed(now time.Duration) time.Duration {
	if now-time.Duration(p.ticked.Load()) >= ShortestPause {
		return now
	}
	return NeverPaused + time.Duration(p.resumed.Load())
}
