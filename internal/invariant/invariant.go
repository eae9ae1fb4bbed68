// Package invariant asserts rules at the point where they must hold, so that a fault is reported
// before it harms a lock. The checks run in race builds and with the build tag "invariants", where
// a violation ends the process. Other builds contain no code for a check of this form:
//
//	if invariant.Enabled {
//		invariant.Assert(!slot.ready, "a slot is completed once")
//	}
//
// The simulation checks the engines in every build. Code that it runs uses [For], which otherwise
// costs one comparison:
//
//	if c := invariant.For(clock); c != nil {
//		c.Assert(votes >= quorum, "an outcome needs the votes of a quorum")
//	}
package invariant

import (
	"fmt"
	"os"
	"runtime/debug"
)

// Assert ends the process if the checks are enabled and a rule does not hold. It does not panic,
// because the proxy recovers from a panic by closing the client's connection, which a test may expect.
func Assert(holds bool, rule string) {
	if Enabled && !holds {
		fmt.Fprintf(os.Stderr, "fatal error: invariant violated: %s\n\n%s", rule, debug.Stack())
		os.Exit(2)
	}
}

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
	if Enabled {
		return fatal{}
	}
	return nil
}

type fatal struct{}

func (fatal) Assert(holds bool, rule string) { Assert(holds, rule) }
