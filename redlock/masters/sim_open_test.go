package masters

import "testing"

// These schedules show open bugs that no check recognizes, so a search reports each recurrence.
// Each must keep failing in the same way. Delete it, and its row in redlock/README.md, once it is fixed.
func TestSimulatedOpenBugs(t *testing.T) {
	if *simOlder {
		return // the seeds select other schedules
	}
	for name, tt := range map[string]struct {
		seed      uint64
		configure func(*simConfig)
		want      string
	}{
		"a late acquire of two keys is not renewed again": {
			101200007, func(c *simConfig) { c.onlySlow(slowFaults["disks"]); c.several = true },
			"acquire failed on slow masters after 1.096314596s: too slow",
		},
		"a readiness mark precedes a bare majority": {
			101200008, func(c *simConfig) { c.rollout(true) },
			"b6: GETDEL failed on healthy masters",
		},
	} {
		t.Run(name, func(t *testing.T) { wantViolation(t, formatOf(tt.seed).run(tt.seed, tt.configure), tt.want) })
	}
}
