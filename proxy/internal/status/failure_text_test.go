package status

import (
	"slices"
	"strings"
	"testing"
)

func TestFailureTextHasNoValuesOrControlCharacters(t *testing.T) {
	long, padding := strings.Repeat("0123456789", 100), strings.Repeat(" ", maxFailureText-5)
	for _, tt := range []struct{ text, args, want string }{
		{"ERR token and token", "token", "ERR … and …"},
		{"ERR item-secret", "item|item-secret", "ERR …"},
		{"ERR '" + long[:128] + "'", long, "ERR '…'"},
		{padding + long, long, padding + "…"},
		{long, "x", long[:maxFailureText] + "…"},
		{"ERR \x1b[2J\u009b\xff é", "x", `ERR \x1b[2J\u009b` + "\ufffd é"},
	} {
		if got := escaped(withoutValues(tt.text, words("SET|key|"+tt.args))); got != tt.want {
			t.Errorf("got %q, want %q", got, tt.want)
		}
	}
}

// A search of the whole text for each argument would read a terabyte, and reach the test timeout.
func TestRemovingValuesTakesLinearTime(t *testing.T) {
	got := withoutValues(strings.Repeat("ix", 8<<20), slices.Repeat(words("item"), 64<<10))
	if want := strings.Repeat("ix", maxFailureText/2) + "…"; got != want {
		t.Errorf("got %d bytes, want %d", len(got), len(want))
	}
}
