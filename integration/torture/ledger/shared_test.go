package ledger

import (
	"testing"
	"time"
)

func TestOnlyALateReleaseExcusesASecondHolder(t *testing.T) {
	for inFlight, want := range map[time.Duration]int{0: 1, 3 * time.Hour: 0} {
		l := New()
		l.Grant("first", "k", "1", time.Hour, 0, 0).ReleasingShared()(inFlight)
		l.Grant("second", "k", "1", time.Hour, 2*time.Hour, 2*time.Hour)
		l.Grant("third", "k", "1", time.Hour, 2*time.Hour+time.Second, 2*time.Hour+time.Second)
		if got, _ := l.Excuses.Report(); len(got) != 1-want {
			t.Errorf("release in flight for %v: got %q, want %d excuses", inFlight, got, 1-want)
		}
		if got := l.Violations(); len(got) != want {
			t.Errorf("release in flight for %v: got %v, want %d violations", inFlight, got, want)
		}
	}
}
