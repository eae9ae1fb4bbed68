// Package invariant asserts safety rules at the point where they must hold, so that a fault is
// reported before it harms a lock. Checks run in race builds, where a violation panics, and in
// the simulation. Elsewhere they cost one comparison.
//
//	if c := invariant.For(clock); c != nil {
//		c.Assert(votes >= quorum, "an outcome needs the votes of a quorum")
//	}
package invariant

// Checker reports violated rules.
type Checker interface {
	Assert(holds bool, rule string)
}

// For returns the checker of the code that runs on a clock, or nil if checks are off. The
// simulation's clock is its own checker.
func For(clock any) Checker {
	if c, ok := clock.(Checker); ok {
		return c
	}
	if race {
		return panics{}
	}
	return nil
}

type panics struct{}

func (panics) Assert(holds bool, rule string) {
	if !holds {
		panic("invariant violated: " + rule)
	}
}
