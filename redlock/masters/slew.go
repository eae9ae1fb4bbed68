package masters

import (
	"sync/atomic"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/skew"
)

// A master that shares a fast slew with this proxy seems steady, and the others seem to be set back
// again and again. Whenever a clock goes back, the masters are therefore compared with each other,
// and one that has gained on a majority loses its vote, as after a forward step.
//
// A majority that slews backward looks the same, and is harmless. The rule can thus blame a healthy
// master, and must never cost the quorum. Several proxies would blame it in turn, and restart each
// other's resyncs, so only a lone proxy applies the rule. A proxy on another host sees the fast master
// step forward, and ends its vote for that.
//
// The comparison uses only the masters' latest readings. Their known offsets would not do, because
// those assume that the proxy's own clock runs at the right rate.

const (
	// fastestSlewPPM bounds the error of the proxy's clock between two readings. Linux slews no faster.
	fastestSlewPPM = 100_000
	// slewPause is the longest time between two movements of one slew. Separate steps must not add up.
	slewPause = 2 * time.Second
	// recountAfter is how often the proxies are counted during a slew.
	recountAfter = 500 * time.Millisecond
)

// slewWatch follows a series of backward movements. The reconciler's mutex guards it.
type slewWatch struct {
	began, last time.Duration // Clock times of the first and the latest movement
	readings    []skew.Offset // by master, when the series began
}

// proxyCount tells whether another proxy watches the clocks of this database's masters.
type proxyCount struct {
	askedAt time.Duration // Clock time; the reconciler's mutex guards it
	isLone  atomic.Bool   // false until the present series of movements has a count
}

// recountProxies updates the count in the background, because the caller has locked the upstreams.
func (s *reconciler) recountProxies(now time.Duration) {
	s.proxies.askedAt = now
	s.clock.AfterFunc(0, func() {
		// Without a count, an unnecessary resync is better than a lock that ends early.
		s.countProxies(func(n int64, err error) { s.proxies.isLone.Store(n <= 1 || err != nil) })
	})
}

// watchSlew ends the vote of a master whose clock has gained on a majority. It is called when a
// clock has gone back. All upstreams are locked.
func (s *reconciler) watchSlew(now time.Duration, need int) {
	series, present := s.slew, slewWatch{began: now, last: now, readings: s.readingsAt(now)}
	if len(series.readings) != len(present.readings) || now > series.last+slewPause {
		s.slew = present
		s.proxies.isLone.Store(false)
		s.recountProxies(now)
		return
	}
	s.slew.last = now
	if now >= s.proxies.askedAt+recountAfter {
		s.recountProxies(now)
	}
	if !s.proxies.isLone.Load() && !s.off.LoneSlew {
		return
	}
	// Two healthy masters can drift in opposite directions.
	allowed := 2*skew.ClockTolerance + time.Duration(skew.DriftOver(now-series.began, 2*s.driftPPM.Load()))
	for i, u := range s.ups {
		lead := series.leadOf(i, present.readings, allowed)
		if lead.masters < need || !s.canSpare(u) {
			continue
		}
		s.slew, u.check.movement.last = present, now
		u.steppedForward(lead.least, lead.most)
	}
}

// readingsAt returns the masters' latest readings, widened so that all of them hold at one moment.
func (s *reconciler) readingsAt(now time.Duration) []skew.Offset {
	readings := make([]skew.Offset, len(s.ups))
	for i, u := range s.ups {
		readings[i] = u.check.movement.reading
		readings[i].Advance(now, fastestSlewPPM)
	}
	return readings
}

// clockLead says on how many masters a clock has gained, and bounds those gains.
type clockLead struct {
	masters     int
	least, most time.Duration
}

// leadOf returns what master i has gained since the series began. It ignores gains up to allowed.
func (w *slewWatch) leadOf(i int, present []skew.Offset, allowed time.Duration) clockLead {
	own, known := present[i].Since(w.readings[i])
	if !known {
		return clockLead{}
	}
	lead := clockLead{least: redlock.MaxLife}
	for j := range present {
		other, known := present[j].Since(w.readings[j])
		least, most := own.Lo-other.Hi, own.Hi-other.Lo
		if known && least > allowed {
			lead = clockLead{lead.masters + 1, min(lead.least, least), max(lead.most, most)}
		}
	}
	return lead
}

// canSpare reports whether all masters are connected members, and all but the suspect have kept their locks.
func (s *reconciler) canSpare(suspect *upstream) bool {
	for i, u := range s.ups {
		if !u.isConnectedMember() {
			return false
		}
		isLost := i < len(s.statuses) && s.statuses[i].Lost
		if u != suspect && (isLost || u.check.stepped != "") {
			return false
		}
	}
	return true
}

// isConnectedMember reports whether the master's clock takes part in comparisons. u.mu is locked.
func (u *upstream) isConnectedMember() bool { return u.conn != nil && (u.in == nil || u.member) }
