// Package skew bounds the offset between a master's wall clock and the proxy's monotonic clock.
package skew

import (
	"time"
)

// ClockTolerance is how far a master's clock may move against ours, beyond
// drift, before it is compared with the others. So two masters' may differ by
// twice that.
const ClockTolerance = time.Millisecond

// Offset is an interval that the offset of a master's wall clock against
// our monotonic one must meet. It widens by drift and narrows by each
// observation to that ± clockTolerance. So over any span of time a clock can
// move unnoticed by no more than drift × span + clockTolerance, plus the time
// the observations took; small steps do not add up to a large one.
type Offset struct {
	Known  bool
	At     time.Duration // when lo and hi held
	Lo, Hi time.Duration
}

// Observe takes the offset that a TIME has shown at a moment, and reports whether
// it fits. If it does not, it replaces the interval.
func (c *Offset) Observe(lo, hi, at time.Duration, ppm int64) (fits bool) {
	fresh := Offset{Known: true, At: at, Lo: lo - ClockTolerance, Hi: hi + ClockTolerance}
	c.Advance(at, ppm)
	if fits = !c.Known || lo <= c.Hi && hi >= c.Lo; fits && c.Known {
		c.Narrow(&fresh)
	} else {
		*c = fresh
	}
	return fits
}

// Narrow intersects the interval with another one for the same offset.
func (c *Offset) Narrow(o *Offset) { c.Lo, c.Hi = max(c.Lo, o.Lo), min(c.Hi, o.Hi) }

// Advance widens the interval up to a later moment. Batches overlap, so the
// moment may be a little earlier; then it holds as it is.
func (c *Offset) Advance(to time.Duration, ppm int64) {
	if elapsed := to - c.At; elapsed > 0 {
		widen := time.Duration(DriftOver(elapsed, ppm))
		c.Lo -= widen
		c.Hi += widen
		c.At = to
	}
}

// Since returns the bounds of the change from an earlier offset. ok is false unless both are known.
func (c *Offset) Since(earlier Offset) (change Offset, ok bool) {
	ok = c.Known && earlier.Known
	return Offset{Known: ok, At: c.At, Lo: c.Lo - earlier.Hi, Hi: c.Hi - earlier.Lo}, ok
}

// Earliest is the earliest that the master's wall clock can have shown at a
// moment of ours not long ago.
func (c *Offset) Earliest(at time.Duration, ppm int64) time.Duration {
	return at + c.Lo - time.Duration(DriftOver((at-c.At).Abs(), ppm))
}

// Latest is the latest that it can have shown.
func (c *Offset) Latest(at time.Duration, ppm int64) time.Duration {
	return at + c.Hi + time.Duration(DriftOver((at-c.At).Abs(), ppm))
}

// DriftOver is what two clocks may drift apart in d, rounded up; it can not
// overflow for any d below a century.
func DriftOver(d time.Duration, ppm int64) int64 {
	return int64(d/time.Microsecond+1) * ppm / 1000
}

// Shift accounts for a pause of the proxy's clock.
func (c *Offset) Shift(least, most time.Duration) { c.Lo, c.Hi = c.Lo+least, c.Hi+most }

// AheadOf is how far a master's clock is ahead of ours, which shows wall at the
// Clock time now.
func (c *Offset) AheadOf(wall time.Time, now time.Duration) time.Duration {
	return (c.Lo+c.Hi)/2 + now - time.Duration(wall.UnixNano())
}
