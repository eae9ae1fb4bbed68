package admission

import (
	"sync/atomic"
	"time"

	"redlock-proxy/internal/timing"
)

const (
	// minLimit rounds fit into the 16 KiB that Redis reads from a connection between two fsyncs.
	minLimit  = 32
	baseLimit = 64
	// busyLimit is reached in spite of queueing, because smaller batches cost throughput.
	busyLimit = 192
	maxLimit  = 8192
	// minPace raises baseLimit and busyLimit by one round for so much round trip, so that a distant link
	// that jitters is not throttled.
	minPace = 200 * time.Microsecond
	// slowGrowth is how many rounds raise the limit by one when doubling it would be too much.
	slowGrowth = 4
)

// limit rises while clients wait and rounds are quick. It falls when rounds use up a third of
// their slack, or approach the timeout.
//
// A slow disk looks like a long round trip, but its latency grows with the load. So the limit
// rises only as far as rounds would stay within the target if their latency rose in proportion.
type limit struct {
	atomic.Int64
	target, tooSlow, life time.Duration

	resting atomic.Int64 // the limit that is safe without a test
	usedAt  atomic.Int64 // when the load was last near the limit
	slow    atomic.Int64 // counts rounds for slowGrowth
}

func (l *limit) init(times timing.Intervals) {
	l.target, l.tooSlow = times.AdmissionLatency()
	l.life = times.Timeout()
	l.Store(baseLimit)
	l.resting.Store(baseLimit)
}

// use resets a limit that has not been needed lately, because the masters may have slowed down.
func (l *limit) use(now time.Duration, load int64) {
	switch unused := now - time.Duration(l.usedAt.Load()); {
	case unused > l.life:
		l.Store(l.resting.Load())
		l.usedAt.Store(int64(now))
	case unused > l.life/8 && load > l.Load()/2:
		l.usedAt.Store(int64(now))
	}
}

// adjust takes the duration of an answered round. wanted says that clients have waited meanwhile.
func (l *limit) adjust(took, roundTrip, slack time.Duration, wanted bool) {
	n, queued, distance := l.Load(), took-roundTrip, int64(roundTrip/minPace)
	resting := max(minLimit, min(baseLimit+distance, int64(minLimit*l.target/max(took, 1))))
	if l.resting.Load() != resting {
		l.resting.Store(resting)
	}
	switch {
	case n < resting:
		l.CompareAndSwap(n, resting)
	case took > l.tooSlow && n > minLimit, queued > slack/3 && n > busyLimit+distance:
		l.CompareAndSwap(n, n-1)
	case !wanted, n >= maxLimit, n >= busyLimit+distance && queued >= slack/8:
	case took < l.target/2, took < l.target && l.slow.Add(1)%slowGrowth == 0:
		l.CompareAndSwap(n, n+1)
	}
}
