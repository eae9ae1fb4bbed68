//go:build linux

package caller

import (
	"testing"
	"time"

	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/integration/torture/linear"
)

func TestUndecidedHistoryIsNoPass(t *testing.T) {
	c := &Crew{Ledger: ledger.New()}
	c.judge(Locks, "lock:0", linear.Undecided, linear.None)
	if _, exceeded := c.Ledger.Excuses.Report(); len(exceeded) != 1 || len(c.Checked()) != 0 {
		t.Errorf("got %q over the ceiling and the passes %v, want one and none", exceeded, c.Checked())
	}
}

func TestLeftoverLockNeedsEvidence(t *testing.T) {
	granted := linear.Op{Kind: linear.Acquire, Token: "a", Sent: 1, Arrived: 3, Known: true, Yes: true}
	released := linear.Op{Kind: linear.Release, Token: "a", Sent: 5, Arrived: 6, Known: true, Yes: true}
	denied := linear.Op{Kind: linear.Acquire, Token: "a", Sent: 1, Arrived: 3, Known: true}
	failedRelease, failedAcquire := linear.Op{Kind: linear.Release, Token: "a", Sent: 4}, linear.Op{Kind: linear.Acquire, Token: "b"}
	for _, tt := range []struct {
		name, get, del      string
		history             []linear.Op
		copiedAt            time.Duration
		excused, violations int
	}{
		{"gone", "$-1", ":0", []linear.Op{granted, released}, 2, 0, 0},
		{"released", `"a"`, ":1", []linear.Op{granted, released}, 2, 0, 1},
		{"found only by DEL", "$-1", ":1", []linear.Op{granted, released}, 2, 0, 1},
		{"copied after the release", `"a"`, ":1", []linear.Op{granted, released}, 7, 1, 0},
		{"denied", `"a"`, ":1", []linear.Op{denied}, 2, 0, 1},
		{"copied after the denial", `"a"`, ":1", []linear.Op{denied}, 7, 1, 0},
		{"unknown release", `"a"`, ":1", []linear.Op{granted, failedRelease}, 2, 1, 0},
		{"release repeated", `"a"`, ":1", []linear.Op{granted, failedRelease, released}, 2, 0, 1},
		{"unknown acquire", `"b"`, ":1", []linear.Op{failedAcquire}, 2, 1, 0},
		{"unknown acquire of another token", `"a"`, ":1", []linear.Op{granted, released, failedAcquire}, 2, 0, 1},
	} {
		c := &Crew{Ledger: ledger.New()}
		c.Copied = func(_, token string, after time.Time) bool { return token == "a" && c.Ledger.At(after) < tt.copiedAt }
		c.lockHistories.Store("lock:0", tt.history)
		replies := map[string]string{"GET": tt.get, "DEL": tt.del}
		err := c.Remove("lock:0", func(args ...string) (string, error) { return replies[args[0]], nil })
		excused, _ := c.Ledger.Excuses.Report()
		if violations := c.Ledger.Violations(); err != nil || len(excused) != tt.excused || len(violations) != tt.violations {
			t.Errorf("%s: got %q, %v, %v; want %d excused and %d violations", tt.name, excused, violations, err, tt.excused, tt.violations)
		}
	}
}

func TestDeletesWithoutAWinnerNeedEvidence(t *testing.T) {
	set := linear.Command{Verb: linear.SetNX, Value: 200, Sent: 1, Arrived: 2, Known: true, Reply: 1}
	del := func(sent time.Duration) linear.Command {
		return linear.Command{Verb: linear.Del, Sent: sent, Arrived: sent + 2, Known: true}
	}
	get := func(reply int64) linear.Command {
		return linear.Command{Verb: linear.Get, Sent: 20, Arrived: 21, Known: true, Reply: reply}
	}
	for name, tt := range map[string]struct {
		history  []linear.Command
		split    string
		expected int
	}{
		"split":                 {[]linear.Command{set, del(3), del(4), get(linear.Absent)}, "200", 1},
		"another value split":   {[]linear.Command{set, del(3), del(4), get(linear.Absent)}, "300", 0},
		"no race":               {[]linear.Command{set, del(3), del(9), get(linear.Absent)}, "200", 0},
		"a further wrong reply": {[]linear.Command{set, del(3), del(4), get(200)}, "200", 0},
	} {
		c := &Crew{Ledger: ledger.New()}
		c.Copied = func(string, string, time.Time) bool { return false }
		c.SplitDelete = func(_, token string) bool { return token == tt.split }
		c.judgeMixed("mixed:0", tt.history)
		excused, _ := c.Ledger.Excuses.Report()
		if got, violations := len(excused), c.Ledger.Violations(); got != tt.expected || len(violations) != 1-tt.expected {
			t.Errorf("%s: got %d expected failures and the violations %v, want %d and %d", name, got, violations, tt.expected, 1-tt.expected)
		}
	}
}

func TestSplitDeletesHaveACeiling(t *testing.T) {
	c := &Crew{Ledger: ledger.New()}
	c.Copied = func(string, string, time.Time) bool { return false }
	c.SplitDelete = func(string, string) bool { return true }
	set := linear.Command{Verb: linear.SetNX, Value: 200, Sent: 1, Arrived: 2, Known: true, Reply: 1}
	del := linear.Command{Verb: linear.Del, Sent: 3, Arrived: 5, Known: true}
	for range 200 {
		c.judgeMixed("mixed:0", []linear.Command{set})
	}
	for i, want := range []int{0, 0, 0, 1} {
		c.judgeMixed("mixed:1", []linear.Command{set, del, del})
		if _, exceeded := c.Ledger.Excuses.Report(); len(exceeded) != want {
			t.Errorf("%d split deletes: got %q over the ceiling, want %d", i+1, exceeded, want)
		}
	}
}
