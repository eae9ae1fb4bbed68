package property

import (
	"os"
	"strings"
	"testing"
)

// knownDifferences are the ways in which the proxy differs from Redis, as the manual names them.
var knownDifferences = []string{
	"A write that changes nothing",        // see watches
	"Blocking and database-wide commands", // see standsAlone
	"Unsupported options",                 // see unsupportedOptions
	"A malformed digest",                  // see withOneReply
}

func TestManualListsTheKnownDifferences(t *testing.T) {
	manual, err := os.ReadFile("../../docs/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(manual), "| Known difference | Behavior |\n|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	rows := strings.Split(table, "\n")
	if len(rows) != len(knownDifferences) {
		t.Fatalf("the manual lists %d known differences, want %d", len(rows), len(knownDifferences))
	}
	for i, d := range knownDifferences {
		if !strings.HasPrefix(rows[i], "| "+d+" |") {
			t.Errorf("got row %q, want %q", rows[i], d)
		}
	}
	for name, option := range unsupportedOptions {
		if !strings.Contains(table, name) || !strings.Contains(table, option) {
			t.Errorf("the manual does not list %s %s as unsupported", name, option)
		}
	}
}
