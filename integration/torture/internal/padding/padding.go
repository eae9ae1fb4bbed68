// Package padding enlarges values on the wire, while histories and reports keep their short form.
// It pads with tabs, which Redis 7.0 formats for MONITOR more cheaply than printable characters.
package padding

import "strings"

// The escaped forms of one tab, and of more tabs than any script or binary argument has in a row.
const (
	tab = `\t`
	run = `\t\t\t\t\t\t\t\t\t\t\t\t\t\t\t\t\t\t\t\t\t\t\t\t\t\t\t\t\t\t\t\t`
)

// Add returns size bytes that end with the value, so a comparison of prefixes cannot tell two results apart.
func Add(value string, size int) string { return strings.Repeat("\t", size-len(value)) + value }

// Cut splits a text with quoted strings around its first padding. size is the padding's
// length before quoting, or 0 if there is none.
func Cut(quoted string) (before string, size int, after string) {
	before, _, _ = strings.Cut(quoted, run)
	after = quoted[len(before):]
	for _, step := range []string{run, tab} {
		for strings.HasPrefix(after, step) {
			after, size = after[len(step):], size+len(step)/len(tab)
		}
	}
	return before, size, after
}

// Strip removes all padding from a text with quoted strings.
func Strip(quoted string) string {
	var short strings.Builder
	for quoted != "" {
		before, _, after := Cut(quoted)
		short.WriteString(before)
		quoted = after
	}
	return short.String()
}
