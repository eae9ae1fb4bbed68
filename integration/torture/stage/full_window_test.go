//go:build linux

package stage

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestOnlyACallBehindAFullWindowIsRecognized(t *testing.T) {
	start := time.Unix(1700000000, 0)
	at := func(ms int) time.Time { return start.Add(time.Duration(ms) * time.Millisecond) }
	// calls returns the lines of n scripts on a key. Times are in milliseconds.
	calls := func(n int, client, key string, run, answered int) []executed {
		stamp := fmt.Sprintf("+%d.%06d", at(run).Unix(), at(run).Nanosecond()/1000)
		return slices.Repeat([]executed{
			{at(answered), fmt.Sprintf(`%s [0 %s] "EVALSHA" "sha" "1" %q`, stamp, client, key)},
			{at(answered), fmt.Sprintf(`%s [0 lua] "GET" %q`, stamp, key)},
		}, n)
	}
	window, late := calls(6, "own", "other", 300, 600), calls(1, "own", "k", 900, 1200)
	for name, tt := range map[string]struct {
		lines []executed
		want  bool
	}{
		"full window":             {slices.Concat(window, late), true},
		"window with room":        {slices.Concat(calls(5, "own", "other", 300, 600), late), false},
		"another proxy's window":  {slices.Concat(calls(6, "rival", "other", 300, 600), late), false},
		"window already answered": {slices.Concat(calls(6, "own", "other", 10, 20), late), false},
		"backlog on the master":   {slices.Concat(window, calls(1, "own", "other", 600, 900), late), false},
		"stalled master":          {slices.Concat(window, calls(1, "own", "k", 1200, 1201)), false},
		"another key":             {slices.Concat(window, calls(1, "own", "k2", 900, 1200)), false},
	} {
		m := &monitor{lines: tt.lines}
		until, found := m.callsUntil("k", at(100), func(addr string) bool { return addr == "own" })
		if got := found && waitedForWindow(until); got != tt.want {
			t.Errorf("%s: got %t, want %t", name, got, tt.want)
		}
	}
}
