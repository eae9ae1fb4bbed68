//go:build linux

// Package plant builds the product with a fault in it, to see whether it is
// found. The sources stay as they are: the compiler is given another text.
package plant

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/torture/caller"
)

// Bug is a change of one place in one file.
type Bug struct {
	Name    string
	File    string // below the product's root
	Old     string // is there exactly once
	New     string
	AnyLoss bool   // shows only if a majority of masters may lose its memory
	Finder  string // the workload whose check must find it; empty for any
}

// Bugs are faults that have to be found.
var Bugs = []Bug{{
	Name: "a quorum is one master too few",
	File: "redlock/membership/voters.go",
	Old:  "return len(v.Masters)/2 + 1",
	New:  "return len(v.Masters) / 2",
}, {
	Name:   "a master that restarted empty votes at once",
	File:   "redlock/membership/rules.go",
	Old:    `case m.survived(i) && !m.refillable(i):`,
	New:    `case a.Admits() && !own && !stepped:`,
	Finder: caller.Scripted,
}, {
	Name:   "no answer counts as not there",
	File:   "redlock/count.go",
	Old:    "if !r.o.q.off.Unknown {",
	New:    "if false {",
	Finder: caller.Scripted,
}, {
	Name:   "a release is answered before it is known",
	File:   "redlock/round.go",
	Old:    "if r.decidesByTraces(&t, result, over, do) {",
	New:    "if r.class == classDelete && t.applied >= 1 { result = applied } else if r.decidesByTraces(&t, result, over, do) {",
	Finder: caller.Scripted,
}, {
	Name:   "a grant is not looked at again before it is handed over",
	File:   "redlock/late.go",
	Old:    "now-o.term.from > o.term.validity",
	New:    "false",
	Finder: caller.Scripted,
}, {
	Name:   "not yours is said while masters have not answered",
	File:   "redlock/decide.go",
	Old:    "t.applied+t.unknown+t.pending < t.need && !t.open",
	New:    "t.applied+t.unknown < t.need && !t.open",
	Finder: caller.Scripted,
}, {
	Name:   "clocks may step",
	File:   "redlock/masters/clocks.go",
	Old:    "if !v.clock.Observe(lo, hi, received, v.drift) {",
	New:    "if fits := v.clock.Observe(lo, hi, received, v.drift); !fits && false {",
	Finder: caller.Scripted,
}, {
	Name:   "an emptied master's record is put back at once",
	File:   "redlock/membership/rules.go",
	Old:    `m.lose(i, "membership record missing, so locks may be lost (FLUSHALL?)")`,
	New:    "m.admit(i, `planted`)",
	Finder: caller.Scripted,
}, {
	Name:    "nobody waits for the horizon",
	File:    "redlock/masters/delay.go",
	Old:     "if r.settled && reached(now, r.until) {",
	New:     "if true {",
	AnyLoss: true,
}, {
	Name:   "the register ignores the lock that it takes over",
	File:   "redlock/keystore/adopt.go",
	Old:    "if held {",
	New:    "if false {",
	Finder: caller.Mixed,
}, {
	Name:   "an interrupted transaction is completed only in its primary",
	File:   "redlock/keystore/intent.go",
	Old:    "s.release(c.ID, c.Patches, func(",
	New:    "if !s.runs(&intent{ID: c.ID, Primary: primary}) { c.Patches = c.Patches[:1] }; s.release(c.ID, c.Patches, func(",
	Finder: caller.Transactions,
}, {
	Name:   "a transaction fails instead of waiting for another",
	File:   "redlock/keystore/transaction.go",
	Old:    "x.s.await(group, other, x.resume)",
	New:    "x.abort(errContended)",
	Finder: caller.Contention,
}}

// Matches reports whether the name contains a text.
func (b *Bug) Matches(text string) bool { return strings.Contains(b.Name, text) }

// plant is the text of the file with the bug in it.
func (b *Bug) plant(root string) (string, error) {
	text, err := os.ReadFile(filepath.Join(root, b.File))
	if err != nil {
		return "", err
	}
	if n := strings.Count(string(text), b.Old); n != 1 {
		return "", fmt.Errorf("%s: %q is there %d times, want once: the planted bug %q has to be brought up to date", b.File, b.Old, n, b.Name)
	}
	return strings.Replace(string(text), b.Old, b.New, 1), nil
}

// Build compiles the product, whose module is at root, with the bug into dir.
func Build(root, dir string, b Bug) (binary string, err error) {
	text, err := b.plant(root)
	if err != nil {
		return "", err
	}
	if binary, err = harness.BuildWith(root, dir, map[string]string{b.File: text}); err != nil {
		return "", fmt.Errorf("with %q: %w", b.Name, err)
	}
	return binary, nil
}
