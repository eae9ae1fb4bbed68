package status

import (
	"fmt"
	"testing"
	"time"
)

func TestNoticesAreRare(t *testing.T) {
	var n notices
	start := time.Now()
	for _, step := range []struct {
		after time.Duration
		why   string
		addr  string
		more  uint64
		due   bool
	}{
		{0, "slow", "10.0.0.1:1000", 0, true},
		{0, "slow", "10.0.0.1:1001", 0, false},
		{59 * time.Second, "slow", "10.0.0.1:1002", 0, false},
		{59 * time.Second, "unread", "10.0.0.1:1002", 0, true},
		{59 * time.Second, "slow", "10.0.0.2:1002", 0, true},
		{60 * time.Second, "slow", "10.0.0.1:1003", 2, true},
		{61 * time.Second, "slow", "10.0.0.1:1004", 0, false},
		{120 * time.Second, "slow", "10.0.0.1:1004", 1, true},
		{120 * time.Second, "slow", "@", 0, true},
	} {
		if more, due := n.due(step.why, step.addr, start.Add(step.after), noticePause); more != step.more || due != step.due {
			t.Errorf("%+v: got %d, %v", step, more, due)
		}
	}
}

func TestNoticesAreBounded(t *testing.T) {
	var n notices
	start, said := time.Now(), 0
	for i := range 10 * maxNotices {
		if _, due := n.due("slow", fmt.Sprintf("[fe80::%x]:1", i), start, noticePause); due {
			said++
		}
	}
	if said != maxNotices || len(n.said) != maxNotices {
		t.Errorf("said %d, remembers %d, want %d", said, len(n.said), maxNotices)
	}
	if _, due := n.due("slow", "10.0.0.1:1", start.Add(noticePause), noticePause); !due {
		t.Error("others are never told of again")
	}
}
