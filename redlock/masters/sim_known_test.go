package masters

import (
	"fmt"
	"slices"
	"strings"
)

// The seeds in this file run with their test, whatever range of seeds it is given.

// simFailure is a schedule that shows a fault of the product.
type simFailure struct {
	test    string
	seed    uint64
	message string // its violations without their times, joined by "; "
}

// expectedFailures are the faults that are not fixed yet. Each entry must fail with its message.
// When a fix makes one pass, move its seed to regressionSeeds.
var expectedFailures = []simFailure{
	// One master misses a release. Another is resynchronized although it lost no data, and copies the leftover.
	{"TestSimulation", 177, `a resync revived "t2" at {b}b3 on a master that had lost no data`},
	{"TestSimulationOfMoves", 33, `a resync revived "t5" at b0 on a master that had lost no data`},
	{"TestSimulationOfRegisters", 30, `a resync revived "t4" at b0 on a master that had lost no data; a resync revived "t2" at {b}b1 on a master that had lost no data; a resync revived "t1" at b2 on a master that had lost no data`},
	{"TestSimulationOfSeveralKeys", 44, `a resync revived "t9" at b2 on a master that had lost no data; a resync revived "t8" at {b}b3 on a master that had lost no data`},
	{"TestSimulationOfSharedTokens/process", 36, `a resync revived "t1" at {b}b1 on a master that had lost no data`},

	// A resync replaces the vote of a master that has all its data with a placeholder.
	{"TestSimulation", 164, `a resync left {b}b3 undecidable on a master that had lost no data`},
	{"TestSimulationOfStalls", 15, `a resync left {b}b1 undecidable on a master that had lost no data`},

	// Two durable masters restart in turn after a GETDEL, and both keep a placeholder.
	{"TestSimulationOfTwoMasters", 253, `after the faults, m0 keeps a placeholder at b2`},
}

// regressionSeeds have failed in the past. A change to the engine's timing gives a seed another
// schedule, so a fix also needs a scene.
var regressionSeeds = map[string][]uint64{
	"TestSimulation":            {654, 3266, 4679, 14955, 212289, 223101, 591464},
	"TestSimulationOfHorizons":  {9, 478, 1945},
	"TestSimulationOfRegisters": {876},
	"TestSimulationOfStalls":    {86},

	"TestSimulationOfKeyspace/transfer/master_down": {828},
}

// knownSeeds returns a test's seeds from both tables.
func knownSeeds(test string) []uint64 {
	seeds := slices.Clone(regressionSeeds[test])
	for _, f := range expectedFailures {
		if f.test == test {
			seeds = append(seeds, f.seed)
		}
	}
	return seeds
}

// expectedFailure returns the zero value for a seed that must pass.
func expectedFailure(test string, seed uint64) simFailure {
	for _, f := range expectedFailures {
		if f.test == test && f.seed == seed {
			return f
		}
	}
	return simFailure{}
}

// mismatch describes how a schedule's violations differ from the expected ones, or returns "".
func (f simFailure) mismatch(faults []string) string {
	messages := make([]string, len(faults))
	for i, fault := range faults {
		_, messages[i], _ = strings.Cut(fault, ": ")
	}
	switch got := strings.Join(faults, "; "); {
	case strings.Join(messages, "; ") == f.message:
		return ""
	case f.message == "":
		return got
	case got == "":
		return fmt.Sprintf("passes, but expectedFailures lists it with: %s", f.message)
	default:
		return fmt.Sprintf("%s\nbut expectedFailures lists it with: %s", got, f.message)
	}
}
