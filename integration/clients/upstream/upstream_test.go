//go:build linux

package main

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestTheReadmeHasEverySuite(t *testing.T) {
	readme, err := os.ReadFile("../../../docs/clients.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range suites() {
		if !strings.Contains(string(readme), "\n| "+s.name+" "+s.version+" | ") {
			t.Errorf("the table in docs/clients.md has no row for %s %s", s.name, s.version)
		}
	}
}

func TestJudge(t *testing.T) {
	r := report{suite: suite{known: map[string]string{"^late": "it is late"}}}
	r.plain.passed = []string{"a", "late/x", "b"}
	r.proxy.passed = []string{"a"}
	if r.judge(); !slices.Equal(r.unexpected, []string{"b"}) || !slices.Equal(r.reasons, []string{"it is late"}) {
		t.Errorf("unexpected %v, reasons %v", r.unexpected, r.reasons)
	}
}

func TestHowTestsEnded(t *testing.T) {
	const output = "=== RUN   TestA\n--- PASS: TestA (0.00s)\n    --- FAIL: TestB/sub (0.1s)\n--- FAIL: TestB (0.10s)\n" +
		"PASSED tests/x.py::test_c[pool]\nERROR tests/x.py::test_d - no server\nPASS\n"
	var got []string
	for _, m := range ended.FindAllStringSubmatch(output, -1) {
		got = append(got, m[1]+" "+m[2])
	}
	if want := []string{"PASS TestA", "FAIL TestB", "PASS tests/x.py::test_c[pool]", "ERROR tests/x.py::test_d"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
