//go:build linux

package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"redlock-proxy/integration/torture/internal/cause"
	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/internal/testenv/expected"
)

// attribution is a run's findings, sorted by cause.
type attribution struct {
	kinds       map[ledger.Kind]int // of all findings
	expected    map[expected.Failure][]ledger.Finding
	unexplained []ledger.Finding
}

func (t *trial) attribute(findings []ledger.Finding, timeline ledger.Timeline) attribution {
	a := attribution{kinds: map[ledger.Kind]int{}, expected: map[expected.Failure][]ledger.Finding{}}
	for key, found := range byKey(findings) {
		evidence := sync.OnceValue(func() cause.Evidence { return t.evidence(key, timeline) })
		for _, f := range found {
			a.kinds[f.Kind]++
			if failure, ok := t.explain(f, evidence); ok {
				a.expected[failure] = append(a.expected[failure], f)
			} else {
				a.unexplained = append(a.unexplained, f)
			}
		}
	}
	return a
}

// explain returns the expected failure that caused a finding. A strict run has none, except duels,
// lost wake-ups, and the unclosed releases that a proxy cannot refuse.
// Only a run on consensus keys expects duels.
func (t *trial) explain(f ledger.Finding, evidence func() cause.Evidence) (expected.Failure, bool) {
	if t.consensus && f.Kind == ledger.Slow {
		return expected.DuelingProxies, cause.IsDuel(f, evidence())
	}
	if t.strict && f.Kind != ledger.Asleep && f.Kind != ledger.Second {
		return "", false
	}
	failure, ok := cause.Of(f, evidence())
	lostWakeUp := failure == expected.UnansweredRelease || failure == expected.UnannouncedWaiter
	return failure, ok && (lostWakeUp || failure == expected.UnclosedRelease || !t.strict)
}

func (t *trial) evidence(key string, timeline ledger.Timeline) cause.Evidence {
	return cause.Evidence{
		Key: key, Ops: t.ledger.History(key), Writes: t.stage.Writes(key, t.ledger.Start()),
		Timeline: timeline,
	}
}

func byKey(findings []ledger.Finding) map[string][]ledger.Finding {
	grouped := map[string][]ledger.Finding{}
	for _, f := range findings {
		grouped[f.Key] = append(grouped[f.Key], f)
	}
	return grouped
}

// summary returns a line for each expected failure that occurred.
func (a attribution) summary() (lines []string) {
	for _, failure := range slices.Sorted(maps.Keys(a.expected)) {
		found := a.expected[failure]
		lines = append(lines, fmt.Sprintf("expected failure %q: findings %d, keys %d", failure, len(found), len(byKey(found))))
	}
	return lines
}

// reject turns findings into violations, and prints them with the histories of their keys.
func (t *trial) reject(w io.Writer, findings []ledger.Finding) {
	if len(findings) == 0 {
		return
	}
	_, _ = fmt.Fprintf(w, "events\n%s\n", strings.Join(t.events, "\n"))
	grouped := byKey(findings)
	for _, key := range slices.Sorted(maps.Keys(grouped)) {
		for _, f := range grouped[key] {
			t.ledger.Violate(key, f.String())
			_, _ = fmt.Fprintf(w, "UNEXPLAINED %s: %v\n", key, f)
		}
		t.ledger.WriteHistory(w, key)
		t.printWrites(w, key)
	}
}

func (t *trial) printWrites(w io.Writer, key string) {
	for _, m := range t.stage.Masters {
		_, _ = fmt.Fprintf(w, "writes on master %d\n", m.Place+1)
		for _, write := range m.Writes(key, t.ledger.Start()) {
			_, _ = fmt.Fprintf(w, "  %.4f %.200s\n", write.At.Seconds(), fmt.Sprintf("%q", write.Args))
		}
	}
}
