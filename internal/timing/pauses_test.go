package timing

import (
	"testing"
	"time"
)

func TestPausesAreFoundBeforeAndAfterTheNextTick(t *testing.T) {
	const ms = time.Millisecond
	var p Pauses
	want := func(now, resumed time.Duration) {
		t.Helper()
		if got := p.Resumed(now); got != resumed {
			t.Errorf("at %v: got %v, want %v", now, got, resumed)
		}
	}
	p.Start(1000 * ms)
	p.Tick(1400 * ms)
	want(1800*ms, NeverPaused)
	want(3000*ms, 3000*ms)
	p.Tick(3010 * ms)
	p.Tick(3110 * ms)
	want(3200*ms, 3010*ms)
	p.Start(time.Hour) // an idle timer is no pause
	want(time.Hour+ms, 3010*ms)
}
