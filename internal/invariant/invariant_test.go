package invariant

import "testing"

func TestOnlyRaceBuildsPanic(t *testing.T) {
	defer func() {
		if got := recover(); (got == "invariant violated: second") != race {
			t.Errorf("race build %v: got panic %v", race, got)
		}
	}()
	if c := For(struct{}{}); c != nil {
		c.Assert(true, "first")
		c.Assert(false, "second")
	}
}
