package masters

import (
	"testing"
	"time"

	"redlock-proxy/redlock/internal/rules"
)

// racesAtRemoval replaces one of three masters, and starts races just as the joiner gets its vote
// and the old master leaves.
func racesAtRemoval(seed uint64, off rules.Off) *sim {
	return oneFaultSchedule(func(f *oneFault) {
		singleFaults["replace"](f)
		f.poll(time.Millisecond, func() bool { return f.proxy.links[f.cfg.masters].Down() == "" }, func() {
			for range 24 {
				f.AfterFunc(f.between(0, 12), func() { f.begin(pipelinedRace) })
			}
		})
	}, raceWorkload)(4*seed, off)
}

func TestSimulationOfRacesAtARemoval(t *testing.T) { checkSeeds(t, *simKeyspace, racesAtRemoval) }

func TestSimulatedTieAfterAJoin(t *testing.T) {
	run := oneFaultSchedule(singleFaults["add"], pairWorkload)
	seed := firstViolation(t, func(seed uint64) *sim { return run(seed, rules.Off{Tied: true}) })
	report(t, seed, run(seed, rules.Off{}))
}
