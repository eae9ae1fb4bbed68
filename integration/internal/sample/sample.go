// Package sample compares a command's output with the sample that the manual shows for it.
package sample

import (
	"regexp"
	"strings"
)

// Matches reports whether output is like the lines of a sample. In a sample, "…" on a line of its own
// stands for any lines, and elsewhere for any text within its line.
//
// The width of spaces is ignored, and so is text that varying matches, except for its group "keep".
func Matches(output string, sample []string, varying *regexp.Regexp) bool {
	normalize := func(line string) string {
		return varying.ReplaceAllString(strings.Join(strings.Fields(line), " "), "${keep}*") + "\n"
	}
	var got, pattern strings.Builder
	for line := range strings.Lines(output) {
		got.WriteString(normalize(line))
	}
	for _, line := range sample {
		if line = normalize(line); line == "…\n" {
			pattern.WriteString(`(.*\n)*`)
		} else {
			pattern.WriteString(strings.ReplaceAll(regexp.QuoteMeta(line), "…", ".*"))
		}
	}
	return regexp.MustCompile(`\A` + pattern.String() + `\z`).MatchString(got.String())
}
