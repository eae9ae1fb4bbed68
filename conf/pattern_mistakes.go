package conf

import (
	"regexp"
	"strings"
)

var (
	regexpSyntax = regexp.MustCompile(`^\^|\$$|(^|[:_-])\.[*+]|\\[dw][*+]|\][+]`)
	alternatives = regexp.MustCompile(`\*\||\(.*\|.*\)`)
)

// warnAboutMistakes warns about glob patterns that were probably written in another syntax.
// They keep their meaning: a correction would change which keys are locks.
func (p *parser) warnAboutMistakes(name string, patterns []string) {
	for i, pattern := range patterns {
		if mistake := mistakeIn(pattern, patterns[i+1:]); mistake != "" {
			p.warn("%s: %q %s", p.source(name), pattern, mistake)
		}
	}
}

func mistakeIn(pattern string, following []string) string {
	switch {
	case strings.Count(pattern, "{") > strings.Count(pattern, "}") && closesBrace(following):
		return "ends at the comma, because braces do not list alternatives; write 'a:*,b:*' instead of '{a,b}:*'"
	case alternatives.MatchString(pattern):
		return `is one pattern, in which "|" is an ordinary character; separate patterns with commas`
	case regexpSyntax.MatchString(pattern):
		return `looks like a regular expression, but is a glob pattern; "*" alone matches any text, as in 'lock:*'`
	case !strings.Contains(pattern, "*") && strings.ContainsAny(pattern[len(pattern)-1:], ":_-./"):
		return "matches only that exact key; write '" + pattern + "*' for a prefix"
	}
	return ""
}

func closesBrace(patterns []string) bool {
	rest := strings.Join(patterns, ",")
	return strings.Count(rest, "}") > strings.Count(rest, "{")
}
