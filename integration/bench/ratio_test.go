package main

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"
)

// roundsOf returns a result with one round for each number, which is both its rate and its p50.
func roundsOf(name string, numbers ...float64) result {
	r := result{Contestant: name, Masters: 3, Callers: 64}
	for _, n := range numbers {
		r.Samples = append(r.Samples, sample{Cycles: n, P50: n})
	}
	return r
}

// ratioCells are a ratio and the two figures that a reader would divide to check it.
type ratioCells struct{ ratio, dividend, divisor string }

// printedRatios returns the ratio of a to b as each kind of table prints it.
func printedRatios(a, b []float64) map[string]ratioCells {
	pair := func(nameB, nameA string) []result { return []result{roundsOf(nameB, b...), roundsOf(nameA, a...)} }
	down := func(t table, ratio, figure int) ratioCells {
		return ratioCells{t.rows[1][ratio], t.rows[1][figure], t.rows[0][figure]}
	}
	across := func(t table, ratio, dividend, divisor int) ratioCells {
		return ratioCells{t.rows[0][ratio], t.rows[0][dividend], t.rows[0][divisor]}
	}
	var pollers result
	var costsA, costsB []resyncCost
	for i := range a {
		pollers.Samples = append(pollers.Samples, sample{AtMaster: a[i], Tries: b[i]})
		costsA = append(costsA, resyncCost{took: time.Duration(a[i] * float64(time.Second))})
		costsB = append(costsB, resyncCost{took: time.Duration(b[i] * float64(time.Second))})
	}
	overview, clients := pair(oneRedis, currentBuild), pair(redsyncRueidis, rueidisProxy)
	resync := resyncRow("", costsB, costsA)
	return map[string]ratioCells{
		"overview":   down(overviewTable(overview, overview), 3, 2),
		"relative":   down(relativeTable("", overview), 1, 2),
		"cycles":     down(cyclesTable(clients, 3, 64), 7, 1),
		"stopped":    down(stoppedTable(3, pair(currentBuild, currentBuild+oneStopped)), 5, 1),
		"comparison": across(comparisonTable("", []comparison{{"", []result{clients[1], clients[0]}}}), 3, 1, 2),
		"delay":      across(delayTable([]delayRow{{proxy: &clients[1], redsync: &clients[1], one: &clients[0]}}), 5, 2, 4),
		"pollers":    across(tableOf("", []result{pollers}, pollerColumns()...), 4, 3, 2),
		"resync":     {resync[1], resyncRow("", costsA, costsA)[2], resync[2]},
	}
}

func TestRatiosAgreeWithThePrintedFigures(t *testing.T) {
	// number returns the first number of a cell, and how many decimals it has.
	number := func(cell string) (float64, int) {
		text := strings.TrimSuffix(strings.Fields(cell)[0], "×")
		n, err := strconv.ParseFloat(text, 64)
		if err != nil {
			t.Fatal(err)
		}
		_, decimals, _ := strings.Cut(text, ".")
		return n, len(decimals)
	}
	for name, rounds := range map[string][2][]float64{
		"medians from different rounds": {{2632, 2000, 2700}, {19000, 16605, 15000}},
		"rounded figures":               {{23.04}, {12.96}},
	} {
		for table, cells := range printedRatios(rounds[0], rounds[1]) {
			got, decimals := number(cells.ratio)
			dividend, _ := number(cells.dividend)
			divisor, _ := number(cells.divisor)
			if want := fmt.Sprintf("%.*f", decimals, dividend/divisor); fmt.Sprintf("%.*f", decimals, got) != want {
				t.Errorf("%s, %s: %v ÷ %v is printed as %s, want %s", name, table, dividend, divisor, cells.ratio, want)
			}
		}
	}
}

func TestRatioToAContestantWithoutCyclesIsADash(t *testing.T) {
	working, collapsed := roundsOf(currentBuild, 10), roundsOf("release", 0)
	if got := times(&working, &collapsed, cyclesOf); got != "–" {
		t.Errorf("got %s, want a dash", got)
	}
}
