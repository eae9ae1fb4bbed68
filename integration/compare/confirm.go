package main

import (
	"math/rand/v2"
	"slices"
)

// One fault harms many commands at once, so only trials are independent. Unless the fault is masked,
// a clearly higher count is therefore only a suspicion, which new trials must confirm.
const (
	confirmingRounds = 12
	chanceLimit      = 0.02
	shuffles         = 10000
)

// suspicions returns the counts that fail the cell if new trials confirm them.
func (r row) suspicions() []comparison {
	return slices.DeleteFunc(r.regressions(), func(c comparison) bool { return !c.needsConfirmation() })
}

// confirms reports whether the row's trials show the difference that other trials have suggested.
func (r row) confirms(c comparison) bool {
	counts, others := c.in(r.trials[buildSystem]), c.in(r.trials[baselineSystem])
	return excess(sum(counts), sum(others)) > 0 && chance(counts, others) <= chanceLimit
}

// in returns the compared count of each trial.
func (c comparison) in(trials []result) (counts []int) {
	for _, r := range trials {
		t := r.byLibrary[c.libraries]
		if c.libraries == allLibraries {
			t = r.tally
		}
		counts = append(counts, t.counts[c.harm])
	}
	return counts
}

// chance returns how often one build would get a total as high as that of counts, if it made no
// difference which build had which trial.
func chance(counts, others []int) float64 {
	all, random, asHigh := slices.Concat(counts, others), rand.New(rand.NewPCG(0, 0)), 0
	for range shuffles {
		random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		if sum(all[:len(counts)]) >= sum(counts) {
			asHigh++
		}
	}
	return float64(asHigh) / shuffles
}

func sum(counts []int) (total int) {
	for _, n := range counts {
		total += n
	}
	return total
}
