package main

import (
	"reflect"
	"testing"
)

func TestManualStatesTheStringRateOnce(t *testing.T) {
	measure := func(*bench) (section, error) {
		return section{tables: []table{{head: []string{"", "÷", "cycles/s", "p50"}, rows: [][]string{{"a", "1.00×", "900", "7"}}}}}, nil
	}
	for name, want := range map[string]table{
		"cycles": {head: []string{"", "÷", "cycles/s", "p50"}, rows: [][]string{{"a", "1.00×", "900", "7"}}},
		"growth": {head: []string{"", "÷", "p50"}, rows: [][]string{{"a", "1.00×", "7"}}},
	} {
		s, err := manualParts([]part{{name: name, run: measure}})[0].run(&bench{})
		if err != nil || !reflect.DeepEqual(s.tables[0], want) {
			t.Errorf("%s: got %v, %v, want %v", name, s.tables, err, want)
		}
	}
}
