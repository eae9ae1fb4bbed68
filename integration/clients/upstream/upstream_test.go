//go:build linux

package main

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestTheReadmeHasEverySuite(t *testing.T) {
	readme, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range suites() {
		if !strings.Contains(string(readme), "\n| "+s.name+" "+s.version+" | ") {
			t.Errorf("the table in integration/clients/README.md has no row for %s %s", s.name, s.version)
		}
	}
}

func TestExpectedFailureNeedsItsTestAndMessage(t *testing.T) {
	expected := []expectedFailure{{test: "a", message: "late", why: "padding"}, {test: "b", message: "broken", why: "bug", onRedisToo: true}}
	for _, tt := range []struct {
		name, plain, proxy  string
		unexpected, reasons int
	}{
		{"passes", "PASSED a", "PASSED a", 0, 0},
		{"as expected", "PASSED a", "FAILED a - late", 0, 1},
		{"another message", "PASSED a", "FAILED a - NOQUORUM", 1, 0},
		{"a longer message", "PASSED a", "FAILED a - late reply", 1, 0},
		{"a second message", "PASSED a", "ERROR a - teardown\nFAILED a - late", 1, 0},
		{"another test", "PASSED ab", "FAILED ab - late", 1, 0},
		{"no result", "PASSED a", "", 1, 0},
		{"error after a pass", "PASSED c", "PASSED c\nERROR c - teardown", 1, 0},
		{"unlisted on both", "FAILED c - broken", "FAILED c - broken", 1, 0},
		{"listed on both", "FAILED b - broken", "FAILED b - broken", 0, 1},
		{"not on Redis", "PASSED b", "FAILED b - broken", 1, 0},
	} {
		r := report{suite: suite{expected: expected}, plain: parseOutcome(tt.plain), proxy: parseOutcome(tt.proxy)}
		if r.judge(); len(r.unexpected) != tt.unexpected || len(r.reasons) != tt.reasons {
			t.Errorf("%s: got the problems %q and reasons %q, want %d and %d", tt.name, r.unexpected, r.reasons, tt.unexpected, tt.reasons)
		}
	}
}

func TestHowTestsEnded(t *testing.T) {
	got := parseOutcome(`=== RUN   TestB/sub
    b_test.go:1: first
=== CONT  TestA
    a_test.go:1: a log line
--- PASS: TestA (0.00s)
=== NAME  TestB
    b_test.go:2: second
--- FAIL: TestB (0.10s)
    --- FAIL: TestB/sub (0.1s)
PASSED tests/x.py::test_c[pool]
ERROR tests/x.py::test_d - no server - at all
PASS
`)
	passed := []string{"TestA", "tests/x.py::test_c[pool]"}
	failed := map[string]string{"TestB": "b_test.go:1: first\nb_test.go:2: second", "tests/x.py::test_d": "no server - at all"}
	if !slices.Equal(got.passed, passed) || !maps.Equal(got.failed, failed) {
		t.Errorf("got %q and %q, want %q and %q", got.passed, got.failed, passed, failed)
	}
}
