package timing

import (
	"testing"
	"time"
)

func TestAdvisedTimeoutGivesEveryCommandMoreTime(t *testing.T) {
	limits := map[string]func(Intervals) time.Duration{
		"round": Intervals.Timeout, "string command": Intervals.Command, "register write": Intervals.RegisterOp,
		"contended write": Intervals.Outbid, "transaction": Intervals.Contention,
	}
	for _, configured := range []time.Duration{0, 50 * time.Millisecond, time.Second, 2 * time.Second} {
		now := For(configured)
		advised := now.TimeoutFor(now.SlowWrite())
		for name, limit := range limits {
			if got := limit(For(advised)); got <= limit(now) {
				t.Errorf("timeout %v, advised %v: a %s gets %v, want more than %v", configured, advised, name, got, limit(now))
			}
		}
	}
}

func TestDefaultAdviceIsTheValueInMessagesAndTheManual(t *testing.T) {
	if got := For(0).TimeoutFor(0); got != 5*time.Second {
		t.Errorf("got %v, want 5s", got)
	}
}
