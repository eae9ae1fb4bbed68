package membership

import "testing"

func TestLeaverIsSealedOnlyIfNoRivalCanWin(t *testing.T) {
	for name, c := range map[string]struct {
		alter  func(next, leaver *Record)
		sealed bool
	}{
		"the first master is down":      {func(_, _ *Record) {}, true},
		"it awaits a resync":            {func(_, r *Record) { r.Admitted[0] = Admission{2, claims + "x"} }, true},
		"it was readmitted":             {func(_, r *Record) { r.Admitted[0].Serial++ }, false},
		"release 0.5.0 began":           {func(r, _ *Record) { r.Change = "0badcaf1" }, false},
		"the leaver has restarted":      {func(_, r *Record) { r.Admitted[3].Identity = "earlier" }, false},
		"the leaver has another's seal": {func(_, r *Record) { r.Change = "left-other" }, false},
	} {
		t.Run(name, func(t *testing.T) {
			views := quorumAndSpare(4)
			next := proposed(t, views, "", 3)
			leaver, err := ParseRecord(views[3].Record, fourMasters.Name)
			if err != nil {
				t.Fatal(err)
			}
			c.alter(next, leaver)
			views[0].Open, views[0].Reason = false, "refused"
			views[1].Record, views[2].Record, views[3].Record = next.at(1), next.at(2), leaver.at(3)
			if got := fourMasters.Evaluate(views, nil).Statuses[3].Write; (got != nil) != c.sealed {
				t.Errorf("got the write %q, want a seal: %v", got, c.sealed)
			}
		})
	}
}
