package keyshape

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// SoundsLikeLock reports whether a key has a word such as "lock", "redlock" or
// "mutex". Words that merely contain the letters, such as "blocklist", do not count.
func SoundsLikeLock(key string) bool { return hasWord(key, isLockWord) }

// SoundsLikeLeader reports whether a key has the word "leader", "lease" or "election". Data has such names too.
func SoundsLikeLeader(key string) bool { return hasWord(key, leaderWord.MatchString) }

var leaderWord = regexp.MustCompile(`(?i)^(leader(ship|election)?|leases?|elections?)$`)

func hasWord(key string, matches func(word string) bool) bool {
	start, previous := 0, ' '
	for i, c := range key {
		if isWordBoundary(previous, c) {
			if matches(key[start:i]) {
				return true
			}
			start = i
		}
		previous = c
	}
	return matches(key[start:])
}

// isWordBoundary reports whether two adjacent characters cannot belong to the same word.
func isWordBoundary(previous, c rune) bool {
	if !unicode.IsLetter(c) || !unicode.IsLetter(previous) {
		return true
	}
	return unicode.IsUpper(c) && unicode.IsLower(previous) // as in camelCase
}

// MaySoundLikeLock rules out most keys for [SoundsLikeLock], quickly and without allocating.
func MaySoundLikeLock(key []byte) bool {
	for i := 3; i < len(key); i++ {
		// These are the endings of "lock" and "mutex", in either case.
		if last, before := key[i]|0x20, key[i-1]|0x20; last == 'k' && before == 'c' || last == 'x' && before == 'e' {
			return true
		}
	}
	return false
}

func isLockWord(word string) bool {
	word = strings.ToLower(word)
	i := strings.LastIndex(word, "lock")
	if i < 0 {
		return strings.Contains(word, "mutex")
	}
	before, after := word[:i], word[i+len("lock"):]
	follows := func(ends ...string) bool {
		return slices.ContainsFunc(ends, func(end string) bool { return strings.HasSuffix(before, end) })
	}
	switch {
	case before == "un", before == "dead", strings.HasPrefix(after, "out"), strings.HasPrefix(after, "down"):
		return false
	case follows("b", "c"): // block and clock, but not joblock or synclock
		return before == "db" || follows("job", "sync", "exec", "proc", "doc")
	}
	return true
}
