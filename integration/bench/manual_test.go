package main

import (
	"reflect"
	"slices"
	"testing"
)

func TestManualStatesAbsoluteFiguresOnce(t *testing.T) {
	full := table{head: []string{"", "÷", "cycles/s", "p99 µs"}, rows: [][]string{{"callers: 64", "1.00×", "900", "7"}}}
	measure := func(*bench) (section, error) {
		return section{tables: []table{{head: full.head, rows: slices.Clone(full.rows)}}}, nil
	}
	for name, want := range map[string]table{
		"overview": full,
		"growth":   {head: []string{"", "÷"}, rows: [][]string{{"callers: 64", "1.00×"}}},
		"cycles":   {head: full.head, rows: [][]string{}},
	} {
		s, err := manualParts([]part{{name: name, run: measure}})[0].run(&bench{})
		if err != nil || !reflect.DeepEqual(s.tables[0], want) {
			t.Errorf("%s: got %v, %v, want %v", name, s.tables, err, want)
		}
	}
}

func TestOverviewComparesEachWorkloadWithItsOwnRedis(t *testing.T) {
	of := func(name string, cycles float64) result {
		return result{Contestant: name, Samples: []sample{{Cycles: cycles, P50: 500, P99: 2000, MasterCPU: 30}}}
	}
	results := []result{of("a on one Redis", 100), of("proxy", 50), of("b on one Redis", 40), of("proxy", 10)}
	want := [][]string{
		{"a on one Redis", "0.50", "100", "1.00×", "2.0", "–", "30", "0, 0"},
		{"proxy", "0.50", "50", "0.50×", "2.0", "–", "10", "0, 0"},
		{"b on one Redis", "0.50", "40", "1.00×", "2.0", "–", "30", "0, 0"},
		{"proxy", "0.50", "10", "0.25×", "2.0", "–", "10", "0, 0"},
	}
	if got := overviewTable(results, results).rows; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
