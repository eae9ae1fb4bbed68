package excuse

import "testing"

func TestCeilingsApplyToEachPopulation(t *testing.T) {
	for _, tt := range []struct {
		reason                   Reason
		excused, total, exceeded int
	}{
		{Undecided, 1, 100, 0},
		{Undecided, 1, 99, 1},
		{Undecided, 11, 1000, 1},
		{Reappeared, 3, 100, 0},
		{Reappeared, 4, 100, 1},
		{Reason{}, 1, 1000, 1},
	} {
		var tally Tally
		for i := range tt.total {
			tally.Count("other histories")
			if tally.Count("histories"); i < tt.excused {
				tally.Excuse("histories", tt.reason)
			}
		}
		if within, exceeded := tally.Report(); len(exceeded) != tt.exceeded || len(within) != 1-tt.exceeded {
			t.Errorf("%+v: got %q within the ceiling and %q over it", tt, within, exceeded)
		}
	}
}
