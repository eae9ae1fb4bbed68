package data

import (
	"slices"
	"strings"
	"unicode"
)

// soundsLikeLock reports whether a key has a word such as "lock", "redlock" or
// "mutex". Words that merely contain the letters, such as "blocklist", do not count.
func soundsLikeLock(key string) bool {
	start, previous := 0, ' '
	for i, c := range key {
		if !unicode.IsLetter(c) || !unicode.IsLetter(previous) || unicode.IsUpper(c) && unicode.IsLower(previous) {
			if isLockWord(key[start:i]) {
				return true
			}
			start = i
		}
		previous = c
	}
	return isLockWord(key[start:])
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

// withoutID replaces the ID in one part of a key with "*". It keeps a lock word,
// because a bare "*" would turn every key into a lock.
func withoutID(part string) string {
	const digits, separators = "0123456789", ".-_"
	first, last := strings.IndexAny(part, digits), strings.LastIndexAny(part, digits)
	if first < 0 {
		return part
	}
	head, tail := part[:strings.LastIndexAny(part[:first], separators)+1], part[last+1:]
	if i := strings.IndexAny(tail, separators); i >= 0 {
		tail = tail[i:]
	}
	switch {
	case soundsLikeLock(head), !soundsLikeLock(part):
		return head + "*"
	case soundsLikeLock(part[:first]):
		return part[:first] + "*"
	case soundsLikeLock(tail):
		return head + "*" + tail
	}
	return part
}
