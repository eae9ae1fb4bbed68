// Package cause attributes findings to the failures of package expected.
//
// A recognizer requires both the bug's symptom and its cause, in the history of the same key.
package cause

import (
	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/internal/testenv/expected"
)

// Evidence is what a run recorded about one key.
type Evidence struct {
	Key    string
	Ops    []ledger.Op
	Writes [][]ledger.Write // by master
	ledger.Timeline
}

var recognizers = []struct {
	failure expected.Failure
	matches func(ledger.Finding, *history) bool
}{
	{expected.OrphanedAttempt, orphanedAttempt},
	{expected.OrphanedAttempt, bareMajority},
	{expected.OrphanedAttempt, outwaitedBareMajority},
	{expected.YieldedGrant, yieldedGrant},
	{expected.UnclosedRelease, unclosedRelease},
	{expected.UnansweredRelease, unansweredRelease},
	{expected.UnannouncedWaiter, unannouncedWaiter},
}

// Of returns the expected failure that explains a finding, if there is one.
func Of(f ledger.Finding, e Evidence) (expected.Failure, bool) {
	h := newHistory(e)
	for _, r := range recognizers {
		if r.matches(f, h) {
			return r.failure, true
		}
	}
	return "", false
}
