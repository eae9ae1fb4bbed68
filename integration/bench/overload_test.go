package main

import (
	"context"
	"encoding/xml"
	"os"
	"path/filepath"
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
