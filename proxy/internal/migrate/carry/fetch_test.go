package carry

import "testing"

func TestRunCannotUseAKeyThatIsFetchedAfterItsStart(t *testing.T) {
	transfer := &Transfer{fetched: map[item]uint64{}}
	transfer.remember(0, []string{"early"}, false)
	transfer.remember(1, []string{"elsewhere"}, false)
	fetched := transfer.FetchedSoFar(0)
	transfer.remember(0, []string{"late"}, false)
	for key, want := range map[string]bool{"early": true, "late": false, "elsewhere": false} {
		if got := fetched(key); got != want {
			t.Errorf("%s: got %v, want %v", key, got, want)
		}
	}
}
