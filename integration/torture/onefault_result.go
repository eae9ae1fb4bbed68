//go:build linux

package main

import (
	"fmt"
	"io"
	"slices"

	"redlock-proxy/integration/torture/caller"
	"redlock-proxy/integration/torture/fault"
	"redlock-proxy/integration/torture/ledger"
)

// cellResult is one row in the output of -one-fault.
type cellResult struct {
	cell   fault.Cell
	strict bool
	totals caller.Totals
	attribution
	err error // the fault, the recovery or the load did not complete
}

func (r cellResult) passed() bool {
	if r.cell.MustFail() {
		if r.strict && !slices.ContainsFunc(r.unexplained, func(f ledger.Finding) bool { return f.What == ledger.NotLinearizable }) {
			return false
		}
		return len(r.expected) == 0 && r.kinds[ledger.Lost] > 0 && r.kinds[ledger.Wrong] > 0 && r.kinds[ledger.Second] > 0 && r.kinds[ledger.Asleep] > 0
	}
	return r.err == nil && len(r.unexplained) == 0
}

func (r cellResult) verdict() string {
	switch {
	case r.cell.MustFail() && r.passed():
		return "ok, caught"
	case r.cell.MustFail():
		return "FAILED: the checker must find lost locks, wrong replies, second holders and sleeping waiters, and with -strict a history that is not linearizable"
	case r.err != nil:
		return "FAILED: " + r.err.Error()
	case !r.passed():
		return fmt.Sprintf("FAILED: %d unexplained", len(r.unexplained))
	}
	return "ok"
}

func printCellHeader(w io.Writer) {
	row := fmt.Sprintf("%-16s%9s%8s%7s", "cell", "commands", "unknown", "woken")
	for _, kind := range ledger.Kinds {
		row += fmt.Sprintf("%7s", kind)
	}
	_, _ = fmt.Fprintf(w, "%s%8s\n", row, "worst")
}

func (r cellResult) print(w io.Writer) {
	row := fmt.Sprintf("%-16s%9d%8d%7d", r.cell.Name, r.totals.Commands, r.totals.Unknown, r.totals.HandOvers)
	for _, kind := range ledger.Kinds {
		row += fmt.Sprintf("%7d", r.kinds[kind])
	}
	_, _ = fmt.Fprintf(w, "%s%7.2fs  %s\n", row, r.totals.Worst.Seconds(), r.verdict())
	for _, line := range r.summary() {
		_, _ = fmt.Fprintln(w, "   ", line)
	}
}
