package main

import (
	"strings"
	"testing"
)

func TestSummaryMergesVariantsAndShowsDifferences(t *testing.T) {
	got := summary([]result{
		{Language: "go", Library: "a Lock (x)", Version: "1", Scenario: "contention", Result: pass},
		{Language: "go", Library: "a Lock (y)", Version: "2", Scenario: "contention", Result: differs, Detail: "why"},
		{Language: "go", Library: "b", Version: "3", Scenario: "contention", Result: pass},
	})
	want := "| go | a Lock (2 variants) | 1 | ✓ except a Lock (y) 2: contention differs (why) |\n| go | b | 3 | ✓ |\n"
	if !strings.HasSuffix(got, want) {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestSummaryOmitsOnlyVariantsThatNeverRan(t *testing.T) {
	got := summary([]result{
		{Language: "go", Library: "a (x)", Version: "1", Scenario: "contention", Result: pass},
		{Language: "go", Library: "a (x)", Version: "1", Scenario: "master-killed", Result: notRun, Detail: "why"},
		{Language: "go", Library: "a (y)", Version: "2", Scenario: "contention", Result: notRun, Detail: "missing"},
	})
	want := "---|\n| go | a (x) | 1 | ✓ except a (x) 1: not run (why) |\n"
	if !strings.HasSuffix(got, want) {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
