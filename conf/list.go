package conf

import (
	"encoding/json"
	"strings"
	"unicode"
)

// unquote removes surrounding white space and one pair of surrounding quotes.
// "docker run --env-file" and compose's list syntax pass quotes on literally.
func unquote(s string) string {
	s = strings.TrimSpace(s)
	for _, pair := range [][2]string{{`"`, `"`}, {"'", "'"}, {"“", "”"}, {"‘", "’"}} {
		rest, opened := strings.CutPrefix(s, pair[0])
		if inner, after, closed := strings.Cut(rest, pair[1]); opened && closed && after == "" {
			return strings.TrimSpace(inner)
		}
	}
	return s
}

// itemEnd returns the length of the first item of a list, up to its separator.
type itemEnd func(list string) int

// readList splits the value of any list option. It accepts a JSON array, quotes
// around the list or its items, and a trailing separator. An empty item between
// two separators is returned, because it often stands for an unset variable.
func readList(s string, end itemEnd) (items []string) {
	s = unquote(s)
	for _, array := range []string{s, strings.ReplaceAll(s, "'", `"`)} {
		var elements []string
		if json.Unmarshal([]byte(array), &elements) == nil && elements != nil {
			return elements
		}
	}
	for s != "" {
		n := end(s)
		items = append(items, unquote(s[:n]))
		s = strings.TrimSpace(s[n:])
		if strings.IndexAny(s, ",;") == 0 {
			s = strings.TrimSpace(s[1:])
		}
	}
	return items
}

func endsPattern(r rune) bool { return r == ',' || r == '\n' || r == '\r' }
func endsWord(r rune) bool    { return r == ',' || r == ';' || unicode.IsSpace(r) }

// wordEnd ends an item at a comma, a semicolon or white space.
func wordEnd(s string) int {
	if i := strings.IndexFunc(s, endsWord); i >= 0 {
		return i
	}
	return len(s)
}

// addressEnd is wordEnd, except that a URL's credentials may contain semicolons.
func addressEnd(s string) int {
	scheme, _, isURL := strings.Cut(s[:wordEnd(s)], "://")
	if !isURL {
		return wordEnd(s)
	}
	start := len(scheme) + len("://")
	authority := s[start:]
	if i := strings.IndexAny(authority, "/, \t\r\n"); i >= 0 {
		authority = authority[:i]
	}
	host := start + strings.LastIndexByte(authority, '@') + 1
	return host + wordEnd(s[host:])
}

// patternEnd ends a key pattern at a comma or a line break.
func patternEnd(s string) int { return globEnd(s, endsPattern) }

// loosePatternEnd also ends a key pattern at a space or a semicolon. Keys may
// contain both, so it only serves to detect probable mistakes.
func loosePatternEnd(s string) int { return globEnd(s, endsWord) }

// globEnd finds the first separator that is neither escaped nor in a [class].
func globEnd(s string, isSeparator func(rune) bool) int {
	escaped, inClass := false, false
	for i, r := range s {
		switch {
		case escaped:
			escaped = false
		case r == '\\':
			escaped = true
		case r == '[', r == ']':
			inClass = r == '['
		case !inClass && isSeparator(r):
			return i
		}
	}
	return len(s)
}
