//go:build linux

package main

import (
	"errors"
	"testing"

	"redlock-proxy/integration/torture/caller"
	"redlock-proxy/integration/torture/internal/excuse"
	"redlock-proxy/integration/torture/ledger"
)

func TestExceededCeilingFailsTheRun(t *testing.T) {
	run := &trial{ledger: ledger.New(), crew: &caller.Crew{}}
	run.ledger.Count()
	for range 100 {
		run.ledger.Excuses.Count("histories")
	}
	for i, want := range []error{nil, errFound} {
		run.ledger.Excuses.Excuse("histories", excuse.Undecided)
		if got := run.result(nil).judge(); !errors.Is(got, want) {
			t.Errorf("%d of 100 undecided: got %v, want %v", i+1, got, want)
		}
	}
}
