package codec_test

import (
	"fmt"
	"testing"

	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/mastertest"
)

// TestScriptsReportAndGuardThePadding meets a copy in its padding with each script.
func TestScriptsReportAndGuardThePadding(t *testing.T) {
	t.Parallel()
	client := mastertest.ClientOf(t, realredis.Run(t))
	d := mastertest.DialectOf(t, client)
	extend := mastertest.ExtendSwap("a", "t")
	with := func(s redlock.Swap, change func(*redlock.Swap)) redlock.Swap { change(&s); return s }
	for name, tt := range testenv.Sorted(map[string]struct {
		swap    redlock.Swap
		applied bool
	}{
		"extend":           {extend, false},
		"unguarded extend": {with(extend, func(s *redlock.Swap) { s.Guarded = false }), true},
		"set or extend":    {with(extend, func(s *redlock.Swap) { s.Absent = mastertest.LockSwap("a", "t").Absent }), false},
		"extend of two":    {with(mastertest.TwoKeys("t", redlock.Leaf{}, extend.Mine), func(s *redlock.Swap) { s.Guarded = true }), false},
		"acquire":          {with(mastertest.LockSwap("a", "u"), func(s *redlock.Swap) { s.Absent.ID = 64 }), false},
		"timed acquire":    {with(mastertest.LockSwap("a", "u"), func(s *redlock.Swap) { s.Timed = true }), false},
		"foreign release":  {mastertest.UnlockSwap("a", "u"), false},
		"timed release":    {with(mastertest.UnlockSwap("a", "t"), func(s *redlock.Swap) { s.Timed = true }), true},
	}) {
		var a redlock.Answer
		for a.Before.Kind == redlock.Absent { // until the call is there before the copy is gone
			mastertest.Do(t, client, "SET", "b", "t", "PX", "600000")
			mastertest.Do(t, client, "SET", "a", "t", "PX", fmt.Sprint(redlock.Padding))
			if a = mastertest.Exchange(t, client, d, &redlock.Call{Table: &tt.swap}); a.Status != redlock.Answered {
				t.Fatalf("%s: %+v", name, a)
			}
		}
		left, _ := mastertest.Do(t, client, "PTTL", "a").AsInt64()
		if !a.Before.InPadding() || a.Applied != tt.applied || !tt.applied && left > redlock.Padding {
			t.Errorf("%s: got %+v and a TTL of %d ms, want the padding and applied %v", name, a, left, tt.applied)
		}
	}
}
