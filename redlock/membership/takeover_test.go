package membership

import "testing"

func TestAbandonedClaimIsTakenOverOnce(t *testing.T) {
	for _, tt := range []struct {
		name     string
		change   func(views []View)
		takeover bool
	}{
		{"the master restarted again", func(v []View) { emptied(v, 1, 3) }, true},
		{"our own claim was displaced", func(v []View) { emptied(v, 1, 3); v[1].Claimed = claimFor(v[1].ID) }, false},
		{"we still reach the old server", func(v []View) { v[1] = healthy()[1] }, false},
	} {
		views := healthy()
		emptied(views, 1, 2)
		claim := obey(t, threeMasters, views, threeMasters.Evaluate(views, nil)).Set.Admitted[1]
		views[1].Claimed = ""
		tt.change(views)
		views[1].Claim, views[1].ClaimAge = claim, takeoverAfter+1
		if got := threeMasters.Evaluate(views, nil).Statuses[1]; got.Taken == tt.takeover || got.Lost != tt.takeover {
			t.Errorf("%s: got %+v, want takeover %v", tt.name, got, tt.takeover)
		}
	}
}
