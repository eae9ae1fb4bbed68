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
// their slack, or exceed the target latency.
//
// A slow disk looks like a long round trip, but its latency grows with the load. So the limit
// rises only as far as rounds would stay within the target if their latency rose in proportion.
type limit struct {
	atomic.Int64
	target, life time.Duration

	resting atomic.Int64 // the limit that is safe without a test
	usedAt  atomic.Int64 // when the load was last near the limit
	slow    atomic.Int64 // counts rounds for slowGrowth

	peak, peakAt atomic.Int64 // see slowest
}

func (l *limit) init(times timing.Intervals) {
	l.target = times.AdmissionLatency()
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

// slowest returns the longest recent duration, which counts for twice its length. On a slow disk,
// a round that arrives just before an fsync ends can be quick.
func (l *limit) slowest(now, took time.Duration) time.Duration {
	if peak := time.Duration(l.peak.Load()); peak > took && now < time.Duration(l.peakAt.Load())+2*peak {
		return peak
	}
	if took > l.target/16 { // shorter ones limit nothing
		l.peak.Store(int64(min(took, l.target)))
		l.peakAt.Store(int64(now))
	}
	return took
}

// adjust takes the duration of an answered round. wanted says that clients have waited meanwhile.
func (l *limit) adjust(now, took, roundTrip, slack time.Duration, wanted bool) {
	n := l.Load()
	queued := took - roundTrip
	distance := int64(roundTrip / minPace)
	slowest := l.slowest(now, took)
	resting := max(minLimit, min(baseLimit+distance, int64(minLimit*l.target/max(slowest, 1))))
	if l.resting.Load() != resting {
		l.resting.Store(resting)
	}
	switch {
	case n < resting:
		l.CompareAndSwap(n, resting)
	case took > l.target && n > minLimit, queued > slack/3 && n > busyLimit+distance:
		l.CompareAndSwap(n, n-1)
	case !wanted, n >= maxLimit, n >= busyLimit+distance && queued >= slack/8:
	case slowest < l.target/2, slowest < l.target && l.slow.Add(1)%slowGrowth == 0:
		l.CompareAndSwap(n, n+1)
	}
}
