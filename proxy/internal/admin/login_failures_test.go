package admin

import (
	"fmt"
	"testing"
	"time"
)

func TestTheDelayGrowsByHostAndIsForgotten(t *testing.T) {
	var f loginFailures
	now := time.Now()
	for i, want := range []time.Duration{100, 200, 400, 800, 1600, 3000, 3000} {
		if got := f.note(fmt.Sprintf("10.0.0.1:%d", i), now); got != want*time.Millisecond {
			t.Errorf("failure %d: got %v, want %d ms", i+1, got, want)
		}
		now = now.Add(time.Second)
	}
	if got := f.note("10.0.0.2:1", now); got != firstDelay {
		t.Errorf("another host: got %v", got)
	}
	if got := f.note("10.0.0.1:1", now.Add(failureMemory)); got != firstDelay {
		t.Errorf("a minute later: got %v", got)
	}
	for i := range 3 * maxFailures {
		f.note(fmt.Sprintf("[2001:db8::%x]:1", i), now)
	}
	if len(f.hosts) > maxFailures {
		t.Errorf("%d hosts are remembered", len(f.hosts))
	}
}
