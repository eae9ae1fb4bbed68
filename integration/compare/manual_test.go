package main

import (
	"os"
	"path/filepath"
	"testing"

	"redlock-proxy/internal/testenv"
)

const testRoot = "../.."

func TestManualHasTheSavedResults(t *testing.T) {
	all, err := excerpts(testRoot)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range all {
		testenv.CheckGenerated(t, filepath.Join(testRoot, e.page), e.start, e.end, e.text)
	}
}

func TestManualCountsEveryCellOnce(t *testing.T) {
	for _, c := range allCells() {
		rows := 0
		for _, s := range summaries() {
			if s.covers(c) {
				rows++
			}
		}
		if rows != 1 {
			t.Errorf("%s is in %d rows of the manual, want 1", c, rows)
		}
	}
}

func TestSummaryAddsCountsAndKeepsTheLongestTimes(t *testing.T) {
	saved := savedResults{}
	for w, line := range map[way]string{
		viaHAProxy:  "3 | 2 + 1 / 2 / 3 / 4; 0.5 s, 9.0 s | baseline | 0 + 0 / 0 / 0 / 7; 4.0 s, 4.0 s | errors | passed |",
		viaSentinel: "6 | 0 + 10 / 20 / 30 / 40; 1.5 s, 2.0 s | baseline | 1 + 5 / 0 / 0 / 0; 3.0 s, 6.0 s |  | passed |",
	} {
		r, err := parseRow(line)
		if err != nil {
			t.Fatal(err)
		}
		saved[cell{w, proxyKill, defaults}] = r
	}
	want := savedRow{9, figures{[harmCount]int{2, 11, 22, 33, 44}, 1.5, 9}, figures{[harmCount]int{1, 5, 0, 0, 7}, 4, 6}}
	if got := saved.sum(summary{fault: proxyKill}.covers); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestExcerptReplacesOnlyItsText(t *testing.T) {
	root := t.TempDir()
	path := filepath.Join(root, "page")
	if err := os.WriteFile(path, []byte("| a | old | b |"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := (excerpt{"page", "| c | ", " |", "new"}).write(root); err == nil {
		t.Error("got no error for a row that the page lacks")
	}
	if err := (excerpt{"page", "| a | ", " |", "new"}).write(root); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != "| a | new | b |" {
		t.Errorf("got %q, %v; want only the second column replaced", got, err)
	}
}
