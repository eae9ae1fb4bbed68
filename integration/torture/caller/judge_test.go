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

func TestDeletesWithoutAWinnerAreAViolation(t *testing.T) {
	c := &Crew{Ledger: ledger.New()}
	c.Copied = func(string, string, time.Time) bool { return false }
	set := linear.Command{Verb: linear.SetNX, Value: 200, Sent: 1, Arrived: 2, Known: true, Reply: 1}
	del := linear.Command{Verb: linear.Del, Sent: 3, Arrived: 5, Known: true}
	c.judgeMixed("mixed:0", []linear.Command{set, del, del})
	if violations := c.Ledger.Violations(); len(violations) != 1 {
		t.Errorf("got the violations %v, want one", violations)
	}
}
