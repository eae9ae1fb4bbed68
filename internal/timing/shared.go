package timing

// Shared passes a quorum's timing to the packages built on it. It has no exported members, so the
// table does not become part of the module's permanent API.
type Shared struct {
	intervals Intervals
	latency   *WriteLatency
}

// Share wraps a quorum's intervals and its latency estimate.
func Share(i Intervals, l *WriteLatency) Shared { return Shared{i, l} }

// Open is the inverse of [Share].
func Open(s Shared) (Intervals, *WriteLatency) { return s.intervals, s.latency }
