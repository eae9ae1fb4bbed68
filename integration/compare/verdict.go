package main

import (
	"fmt"
	"math"
)

// excessLimits say when a count is clearly higher than another. README.md derives them from a run of
// one build against itself.
var excessLimits = [harmCount]float64{secondHolders: 3, leftHeld: 3, lostLocks: 3, failedCalls: 5}

// excess is the difference of two counts, in units of its standard deviation if all events were independent.
func excess(count, other int) float64 {
	return float64(count-other) / math.Sqrt(float64(max(count+other, 1)))
}

// row is the results of a cell.
type row struct {
	cell    cell
	results [systemCount]result
	err     error // of the trials that could not be completed
}

// excessOver compares a count of the build with that of another system.
func (r row) excessOver(other system, h harm) float64 {
	return excess(r.results[buildSystem].counts[h], r.results[other].counts[h])
}

// clearlyWorseThan returns the counts in which the build is clearly worse than another system.
func (r row) clearlyWorseThan(other system) (worse []harm) {
	for h := range harmCount {
		if r.excessOver(other, h) > excessLimits[h] {
			worse = append(worse, h)
		}
	}
	return worse
}

// problems returns the reasons for which the cell fails.
func (r row) problems() (all []string) {
	build, baseline := r.results[buildSystem], r.results[baselineSystem]
	if build.unexplained > 0 {
		all = append(all, fmt.Sprintf("second holders without a listed cause: %d", build.unexplained))
	}
	if r.err != nil {
		return append(all, r.err.Error()) // the counts are not comparable
	}
	for _, h := range r.clearlyWorseThan(baselineSystem) {
		all = append(all, fmt.Sprintf("%s: %d, against the baseline's %d", h, build.counts[h], baseline.counts[h]))
	}
	return all
}

// largestDifference returns the largest excess of either build over the other. If they are the same
// build, that is the noise.
func largestDifference(rows []row, h harm) (largest float64) {
	for _, r := range rows {
		largest = max(largest, math.Abs(r.excessOver(baselineSystem, h)))
	}
	return largest
}
