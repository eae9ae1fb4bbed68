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
	// One master misses a release. Another restarts with all its data, and its resync copies the leftover.
	{"TestSimulation", 345, `a resync revived "t6" at b2 on a master that had lost no data`},
	{"TestSimulation", 405, `a resync revived "t2" at {b}b1 on a master that had lost no data`},
	{"TestSimulation", 746, `a resync revived "t5" at b0 on a master that had lost no data`},
	{"TestSimulation", 1690, `a resync revived "t5" at b2 on a master that had lost no data`},
	{"TestSimulationOfChanges", 30, `a resync revived "t9" at b0 on a master that had lost no data`},
	{"TestSimulationOfLooseLocks/GETSET", 402, `a resync revived "t15" at {b}b1 on a master that had lost no data`},
	{"TestSimulationOfSeveralKeys", 160, `a resync revived "t7" at b2 on a master that had lost no data`},

	// The same, but the resync follows a failover that lost no write.
	{"TestSimulation", 301, `a resync revived "t8" at b0 on a master that had lost no data`},
	{"TestSimulationOfLooseLocks/GETSET", 188, `a resync revived "t12" at {b}b3 on a master that had lost no data`},
	{"TestSimulationOfLooseLocks/transaction", 350, `a resync revived "t9" at b0 on a master that had lost no data`},
	{"TestSimulationOfSeveralKeys", 328, `a resync revived "t2" at b2 on a master that had lost no data`},

	// The same, but the resync follows a clock step or a proxy's pause that expired no key.
	{"TestSimulationOfLooseLocks/GETSET", 165, `a resync revived "t8" at b0 on a master that had lost no data`},
	{"TestSimulationOfRegisters", 385, `a resync revived "t4" at b0 on a master that had lost no data; a resync revived "t1" at {b}b1 on a master that had lost no data`},
	{"TestSimulationOfSeveralKeys", 315, `a resync revived "t5" at {b}b1 on a master that had lost no data; a resync revived "t7" at b2 on a master that had lost no data`},

	// A resync replaces the vote of a master that has all its data with a placeholder.
	{"TestSimulationOfFencing", 288, `a resync left {b}b3 undecidable on a master that had lost no data`},
	{"TestSimulationOfSeveralKeys", 176, `a resync left {b}b1 undecidable on a master that had lost no data`},

	// Two durable masters restart in turn after a GETDEL, and both keep a placeholder.
	{"TestSimulationOfTwoMasters", 180, `after the faults, m0 keeps a placeholder at b0`},

	// Two masters lose the rollback of an acquire, and their delayed restart keeps the copies.
	{"TestSimulation", 7001240, `lock keeps "c0-56", which nobody holds`},

	// A paused proxy sends a repair copy after a release that another master has missed.
	{"TestSimulation", 7002202, `b0 keeps "t6", which nobody holds`},

	// A proxy without grant IDs strips them from a majority. A release then leaves the copy that has one.
	{"TestSimulationOfChanges", 9100051, `m0 keeps "t8" at {b}b1 after its release on healthy masters`},

	// The register overestimates a lock's age, and denies a release in the last millisecond of its TTL.
	{"TestSimulationOfClocks/all_do_at_once_by_-3ms/format_4", 9100003, `c1 released in time and was told it was not the holder`},

	// The compensation of a clock step postpones a denied attempt's copies, so its rollback misses them.
	{"TestSimulationOfMajorityRecovery/two_masters_step/format_4", 3, `a lock of 3.4s is still unavailable`},

	// The old server of a repointed address is admitted again and then stops. The new one never votes.
	{"TestSimulationOfTwoMasters", 486, `after the faults, m0 does not vote at p0: healthy, waiting for other masters: 1 of the 2 needed confirm its admission`},

	// A durable master's revoked vote counts as data loss, so a minority's loss stops locking for an hour.
	{"TestSimulationOfRegisters", 411, `after the faults, m2 does not vote at p0: its vote was revoked after a restart, a clock step or a membership change; delayed restart until 2023-11-14T23:20:57Z at the latest, when any lost locks have expired`},

	// A minority loses its data during a membership change, and locking stops for an hour.
	{"TestSimulationOfRegisters", 455, `after the faults, m0 does not vote at p0: the set of masters is being changed, and a majority of those from before does not have the change yet`},
	{"TestSimulationOfRegisters", 468, `after the faults, m0 does not vote at p0: its vote was revoked after a restart, a clock step or a membership change; delayed restart until 2023-11-14T23:20:58Z at the latest, when any lost locks have expired`},
	{"TestSimulationOfRegisters", 882, `after the faults, m0 does not vote at p0: the set of masters is being changed, and a majority of those from before does not have the change yet`},
	{"TestSimulationOfRegisters", 936, `after the faults, m0 does not vote at p0: it restarted without its data; delayed restart until 2023-11-14T23:20:55Z at the latest, when any lost locks have expired`},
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
