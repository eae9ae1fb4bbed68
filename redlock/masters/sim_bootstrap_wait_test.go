package masters

import (
	"testing"
	"time"

	"redlock-proxy/redlock/membership"
)

// No proxy remembers the quorum, and one master has only a watermark and a key of an unfinished resync.
func TestSimulatedBootstrapNoticesTheEndOfAWatermark(t *testing.T) {
	s := newKeyspaceSim(1, simConfig{masters: 3, proxies: 1, calm: true})
	defer s.tasks.stop()
	s.runFor(3 * time.Second)
	s.proxies[0].die()
	for _, m := range s.masters {
		m.restartEmpty()
	}
	s.masters[2].raiseHorizon(10_000)
	s.masters[2].set("copied", []byte("token"), 60_000)
	s.revive(0)
	for _, want := range []membership.Cause{membership.Outwaits, membership.HoldsKeys} {
		s.runFor(7 * time.Second)
		if l := s.proxies[0].links[0]; l.u.barred != want {
			t.Fatalf("at %v: got %q, want the cause %v", s.now, l.Down(), want)
		}
	}
}
