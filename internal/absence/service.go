package absence

import (
	"math"
	"time"
)

const (
	longAgo = time.Duration(math.MinInt64 / 2)

	// idleDelay is how late an idle proxy notices that the masters have stalled.
	idleDelay = 500 * time.Millisecond
	// startMargin is by how much two proxies may differ on the start of an absence.
	startMargin = 250 * time.Millisecond
)

// service is what a proxy knows about its own recent work. Its times include paused time.
type service struct {
	redial time.Duration
	last   time.Duration // when it last served
	stall  stall         // its latest
}

// stall is a time in which the proxy was paused, lacked a quorum's answers, or held its commands back.
type stall struct {
	began, ended time.Duration
	servedBefore time.Duration // when the proxy had last served before it
	disconnected bool
}

func newService(redial time.Duration) service {
	return service{redial: redial, last: longAgo, stall: stall{began: longAgo, ended: longAgo}}
}

// allRecovered returns the time by which the other proxies have left the same stall.
func (s *service) allRecovered() time.Duration {
	end := s.stall.ended + Limit
	if s.stall.disconnected {
		end += min(s.stall.ended-s.stall.began, s.redial) // the pauses between attempts grow with the outage
	}
	return end
}

// noteStall notes a stall that lasts until now. One that closely follows another continues it.
func (s *service) noteStall(began, now time.Duration, disconnected bool) {
	if began >= s.allRecovered() {
		s.stall = stall{began: began, servedBefore: min(s.last, began-idleDelay)}
	}
	s.stall.ended = now
	s.stall.disconnected = s.stall.disconnected || disconnected
}

// replaces reports whether the proxy has served in the place of one that has been absent since a time.
func (s *service) replaces(since time.Duration) bool {
	since += startMargin
	if mayShareStall := s.stall.ended >= since; !mayShareStall {
		return s.last >= since
	}
	return s.stall.servedBefore >= since || s.last >= s.allRecovered()
}

// updateService brings the service up to a Clock time, and returns that time with the paused time
// added. m.mu is held.
func (m *Monitor) updateService(at time.Duration) (now time.Duration) {
	first := m.database(0)
	now, gap := at+first.Paused(), first.gap(at)
	if gap >= shortestStall || m.inquiry != nil {
		m.service.noteStall(now-gap, now, first.isCutOff())
	}
	if m.serving.Swap(false) {
		m.service.last = now
	}
	return now
}
