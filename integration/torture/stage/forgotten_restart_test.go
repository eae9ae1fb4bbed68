//go:build linux

package stage

import "testing"

func TestStoppedBeforeResync(t *testing.T) {
	const noticed = "a:1 does not vote (it restarted; resync pending)."
	for _, tt := range []struct {
		name, log string
		want      bool
	}{
		{"stopped", noticed + restartSeparator, true},
		{"still running", noticed, false},
		{"stopped earlier", restartSeparator + noticed, false},
		{"resynced first", noticed + " a:1 votes again." + restartSeparator, false},
		{"resynced by another proxy", noticed + restartSeparator + "Locks work: 3 of 3 masters vote.", false},
		{"another master", "b:1 does not vote (it restarted; resync pending)." + restartSeparator, false},
		{"data loss", "a:1 does not vote (it restarted without its data; resync pending)." + restartSeparator, false},
	} {
		if got := stoppedBeforeResync(tt.log, "a:1"); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
