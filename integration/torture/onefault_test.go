//go:build linux

package main

import (
	"errors"
	"testing"

	"redlock-proxy/integration/torture/fault"
	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/integration/torture/stage"
)

func TestCellVerdicts(t *testing.T) {
	control := fault.Cell{Direct: true, Masters: 2}
	for _, tt := range []struct {
		name     string
		cell     fault.Cell
		findings []ledger.Finding
		err      error
		want     bool
	}{
		{name: "clean", want: true},
		{name: "one error", findings: []ledger.Finding{{Kind: ledger.Error}}},
		{name: "no recovery", err: errors.New("2 votes")},
		{name: "control caught", cell: control, findings: []ledger.Finding{{Kind: ledger.Lost}, {Kind: ledger.Wrong}, {Kind: ledger.Second}, {Kind: ledger.Asleep}}, want: true},
		{name: "control without a sleeping waiter", cell: control, findings: []ledger.Finding{{Kind: ledger.Lost}, {Kind: ledger.Wrong}, {Kind: ledger.Second}}},
		{name: "control without a second holder", cell: control, findings: []ledger.Finding{{Kind: ledger.Lost}, {Kind: ledger.Wrong}, {Kind: ledger.Asleep}}},
	} {
		run := &trial{ledger: ledger.NewStrict(), stage: new(stage.Stage)}
		r := cellResult{cell: tt.cell, attribution: run.attribute(tt.findings, ledger.Timeline{}), err: tt.err}
		if got := r.passed(); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestSelectCells(t *testing.T) {
	for _, tt := range []struct {
		cells                string
		repeat, victim, want int
	}{
		{"host,kill,host", 2, 3, 6},
		{"host,hots", 1, 3, 0},
		{allCells, 1, 3, len(fault.Cells()) - 2}, // without those that divide the zones
		{"", 1, 3, 0},
		{"host", 0, 3, 0},
		{"host", 1, 4, 0},
	} {
		got, err := options{cells: tt.cells, repeat: tt.repeat, victim: tt.victim}.selectCells()
		if len(got) != tt.want || (err != nil) != (tt.want == 0) {
			t.Errorf("%+v: got %d cells, %v", tt, len(got), err)
		}
	}
}
