package masters

import "testing"

func severalKeys(c *simConfig) { c.several = true }

// TestSimulationOfSeveralKeys is TestSimulation for clients that lock two of
// three keys at once, all or nothing.
func TestSimulationOfSeveralKeys(t *testing.T) {
	n := max(*simSchedules/4, 1)
	c := simulate(t, n, severalKeys)
	if *simSeed != 0 || t.Failed() {
		return
	}
	t.Logf("%d schedules: %+v", n, c)
	if c.grants < 5*n || c.undone < n || c.resynced == 0 {
		t.Error("that is too little to test anything")
	}
}

// TestSimulationOfSeveralKeysCatches is TestSimulationCatches for them.
func TestSimulationOfSeveralKeysCatches(t *testing.T) {
	tests := map[string]func(*simConfig){
		"blind undo by value":                 func(c *simConfig) { c.stage(renewalFails); c.off.CarefulUndo, c.withoutIDs = true, true },
		"no generation and no identity check": func(c *simConfig) { c.stage(lockSurvives(oneFlush)); c.skip.votes = true },
		"undo by value, whosever copy it is":  func(c *simConfig) { c.stage(retryAdoptsCopy); c.off.Window, c.withoutIDs = true, true },
		"no slack":                            func(c *simConfig) { c.stage(slowGrant); c.off.Slack = true },
		"unknown merged as absent":            func(c *simConfig) { c.off.Unknown = true },
	}
	for name, off := range tests {
		tests[name] = func(c *simConfig) { severalKeys(c); off(c) }
	}
	catches(t, tests)
}
