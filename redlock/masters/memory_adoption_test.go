package masters

import (
	"testing"
	"time"
)

func TestSampleCountsOnlyMatchingRedlockStrings(t *testing.T) {
	for pattern, want := range map[string]float64{"*": 0.5, "plain": 0.5, "adopted": 0, "other": 0} {
		got := -1.0
		report(t, 1, absenceSchedule(func(s absenceScene) {
			s.do(0, "SET adopted a EX 600")
			s.try(0, 0, lockSwap("plain", "a"))
			s.runFor(millis(100))
			p := s.proxies[0]
			p.Start(func() {
				var err error
				if got, err = sampleStrings(simContext, p.reconciler.roster().peers[0], patterns{pattern}); err != nil {
					t.Error(err)
				}
			})
			s.runFor(time.Second)
		}, func(*simProxy) {})(1))
		if got != want {
			t.Errorf("%s: got a share of %v, want %v", pattern, got, want)
		}
	}
}
