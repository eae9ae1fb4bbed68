package main

import (
	"context"
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"
)

// slowLocker takes a second for each acquire, and denies the key "0".
type slowLocker struct{}

func (slowLocker) Close() {}

func (slowLocker) Acquire(_ context.Context, key string) (lock, error) {
	if time.Sleep(time.Second); key == "0" {
		return lock{}, errHeld
	}
	return lock{release: func(context.Context) error { return nil }}, nil
}

func TestOfferedCyclesAreTimedFromWhenTheyWereDue(t *testing.T) {
	for rate, want := range map[int]time.Duration{100: time.Second, 2 * mostInFlight: 1500 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			o := offer(slowLocker{}, "", float64(rate), time.Second)
			if got := o.latencies.Quantile(0.99); got != want || len(o.latencies) != rate-1 || o.failed != 1 {
				t.Errorf("got %d cycles, %d errors and p99 %v, want %d, 1 and %v", len(o.latencies), o.failed, got, rate-1, want)
			}
		})
	}
}

func TestManualShowsOverloadWithItsErrors(t *testing.T) {
	of := func(cycles float64, failed int) result {
		return result{Contestant: currentBuild, Samples: []sample{{Cycles: cycles, Failed: failed}}}
	}
	c := chart{"Locks", []curve{{of(80, 0), []result{of(40, 0), of(80, 0), of(100, 0), of(95, 7)}}}}
	svg, dir := overloadPlot([]chart{c}), t.TempDir()
	if err := xml.Unmarshal([]byte(svg), new(struct{})); err != nil || strings.Contains(svg, "NaN") {
		t.Errorf("invalid plot: %v\n%s", err, svg)
	}
	const manual, readme = "docs/benchmarks.md", "integration/bench/README.md"
	begin, end := markers(sharedBlock)
	empty := &fstest.MapFile{Data: []byte(begin + end)}
	if err := os.CopyFS(dir, fstest.MapFS{manual: empty, readme: empty}); err != nil {
		t.Fatal(err)
	}
	r := report{Sections: []section{
		{name: "overload", tables: []table{c.table()}, targets: []target{c.target()}, plot: svg},
		{name: "delay", title: "Distant", plot: "bars"},
		{name: "overview", title: "Throughput"},
	}}
	if err := r.updateManual(filepath.Join(dir, "docs")); err != nil {
		t.Fatal(err)
	}
	for want, file := range map[string]string{
		"| 0.95 | ≥ 0.9 | no | 7 |": readme, "| 0, 0, 0, 0, 7 |": readme, "](benchmarks.svg)": readme,
		svg: "integration/bench/benchmarks.svg", "### Distant": readme, "bars": "docs/latency.svg", "### Throughput": manual,
	} {
		if text, err := os.ReadFile(filepath.Join(dir, file)); !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q: %v\n%s", file, want, err, text)
		}
	}
}

// TestOverloadAlternatesTheBuilds measures two equal builds on a machine that slows down
// with every sample. One after the other, they would differ by a third.
func TestOverloadAlternatesTheBuilds(t *testing.T) {
	var order []string
	speed := 1000.0
	build := func(name string, rounds float64) overloadEntry {
		closed := func(time.Duration) (sample, error) {
			order = append(order, name)
			speed -= 50
			return sample{Cycles: speed, Rounds: rounds}, nil
		}
		return overloadEntry{entry{name, closed}, func(rate float64, _ time.Duration) (sample, error) {
			order = append(order, name)
			return sample{Cycles: rate, Rounds: rounds + 1}, nil
		}}
	}
	curves, err := (&bench{rounds: 2}).measureCurves([]overloadEntry{build("a", 2), build("b", 4)})
	if err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Join(order, ""), "abbaabbaabba"+"abababab"+"babababa"; got != want {
		t.Errorf("got the order %s, want %s", got, want)
	}
	got := chart{"Locks", curves}.table()
	rates := []string{"675 (0.0)", "338 (0.0)", "675 (0.0)", "1350 (0.0)", "2700 (0.0)"}
	want := [][]string{
		slices.Concat([]string{"a"}, rates, []string{"1.00× (0.89–1.10)", "2.00, 3.00, 3.00, 3.00, 3.00", "0, 0, 0, 0, 0"}),
		slices.Concat([]string{"b"}, rates, []string{"–", "4.00, 5.00, 5.00, 5.00, 5.00", "0, 0, 0, 0, 0"}),
	}
	if !slices.EqualFunc(got.rows, want, slices.Equal) || len(got.head) != len(want[0]) {
		t.Errorf("got %q\n%q, want\n%q", got.head, got.rows, want)
	}
}

func TestRangeOfARatioPairsTheRounds(t *testing.T) {
	for want, rounds := range map[string][2][]float64{
		"0.50× (0.50–0.50)": {{10, 40, 20}, {20, 80, 40}},
		"1.00× (0.50–2.00)": {{10, 40, 20}, {20, 20, 20}},
		"1.00× (1.00–2.00)": {{10, 40, 20}, {0, 20, 20}},
		"2.00×":             {{10}, {5}},
	} {
		a, b := roundsOf("a", rounds[0]...), roundsOf("b", rounds[1]...)
		if got := timesWithRange(&a, &b, cyclesOf); got != want {
			t.Errorf("%v: got %s, want %s", rounds, got, want)
		}
	}
}

func TestRoundsPerCycleCountBothEngines(t *testing.T) {
	used := func(info string) usage { return usage{rounds: roundsIn(fmt.Sprintf("%q", info))} }
	before := used("# Redlock\r\nrounds:10\r\n")
	after := used("# Redlock\r\nrounds:14\r\nregister_retries:9\r\nregister_rounds:6\r\n")
	if got := newSample(outcome{latencies: make([]time.Duration, 4)}, time.Second, before, after).Rounds; got != 2.5 {
		t.Errorf("got %v rounds per cycle, want 2.5", got)
	}
}
