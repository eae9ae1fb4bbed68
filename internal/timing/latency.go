package timing

import (
	"sync"
	"sync/atomic"
	"time"
)

// negligible is a latency that every slack covers twice.
const negligible = 5 * time.Millisecond

// WriteLatency estimates how long a quorum takes to apply a write. Overlapping writes form a wave,
// which takes as long as its slowest. The estimate is the median of three waves, so one stall
// leaves it unchanged, and at most twice the latest, so it falls as soon as the masters recover.
//
// The zero value is ready, and safe for concurrent use. Safety never depends on the estimate.
type WriteLatency struct {
	estimate atomic.Int64
	slow     atomic.Bool // some wave is not negligible

	mu    sync.Mutex
	waves [3]time.Duration // the latest first
	ended time.Duration    // when the slowest write of the latest wave did
}

// Get returns the estimate, or 0 if it is negligible.
func (l *WriteLatency) Get() time.Duration { return time.Duration(l.estimate.Load()) }

// Slowest returns the longest of the three waves, which shows a slowdown at once.
func (l *WriteLatency) Slowest() time.Duration {
	if !l.slow.Load() {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(l.waves[0], l.waves[1], l.waves[2])
}

// Observe adds a write, by the clock times at which it was sent and a quorum had applied it.
func (l *WriteLatency) Observe(sent, applied time.Duration) {
	took := applied - sent
	if took < negligible {
		if took = 0; !l.slow.Load() {
			return
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	w := &l.waves
	if sent >= l.ended {
		w[0], w[1], w[2] = 0, w[0], w[1]
	} else if took <= w[0] {
		return
	}
	w[0], l.ended = took, applied
	median := max(min(w[0], w[1]), min(max(w[0], w[1]), w[2]))
	l.estimate.Store(int64(min(median, 2*w[0])))
	l.slow.Store(max(w[0], w[1], w[2]) > 0)
}

// NextValidity is the validity for the try after one that took too long. It grows in steps, so
// that a single stall adds little to a TTL.
func NextValidity(validity, took time.Duration) time.Duration { return min(2*took, 4*validity) }
