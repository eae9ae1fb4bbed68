// Package keyshape reduces a key to its shape: a glob pattern in which "*" replaces each ID.
//
//	keyshape.Of("session:4f2c9a71d0e8:lock") // "session:*:lock"
//
// A shape matches its key and the keys that differ from it only in their IDs. It is safe in
// a log, between single quotes in a shell, and in the comma-separated list of --lock-keys.
//
// Numbers, UUIDs, e-mail addresses, host names after "@", random tokens and binary data are IDs.
// An ID that is an ordinary word, such as a user name, cannot be recognized and stays in the shape.
package keyshape

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

const (
	maxKey = 256 // longer keys are cut
	joints = "-_.+/%="
)

// Of returns the shape of a key.
func Of(key string) string {
	if len(key) > maxKey {
		return joinIDs(Of(key[:maxKey]) + "*")
	}
	var buf [32]token
	tokens := split(buf[:0], key)
	hideAddresses(tokens)
	hideFragments(tokens)
	hidePodSuffixes(tokens)
	var shape strings.Builder
	shape.Grow(len(key))
	for _, t := range tokens {
		shape.WriteString(t.shape)
	}
	return joinIDs(shape.String())
}

// token is a run of letters and digits, a UUID, or one other byte.
type token struct {
	text, shape string
}

func split(tokens []token, key string) []token {
	for key != "" {
		n := 0
		for n < len(key) && isAlphanumeric(key[n]) {
			n++
		}
		var t token
		switch {
		case leadingUUID.MatchString(key):
			t = token{key[:uuidLength], "*"}
		case n > 0:
			t = token{key[:n], wordShape(key[:n])}
		case key[0] < ' ' || key[0] > '~':
			t = token{key[:1], "*"}
		case strings.IndexByte(":._-/{}@|+=#~%", key[0]) < 0:
			t = token{key[:1], "?"}
		default:
			t = token{key[:1], key[:1]}
		}
		tokens, key = append(tokens, t), key[len(t.text):]
	}
	return tokens
}

const uuidLength = 36

var leadingUUID = regexp.MustCompile(`^[[:xdigit:]]{8}(?:-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}`)

// wordShape returns the shape of a run of letters and digits.
func wordShape(word string) string {
	stem := strings.TrimRight(word, "0123456789")
	switch {
	case slices.Contains(numberedNames, word):
		return word
	case strings.ContainsAny(stem, "0123456789"), isRandom(stem):
		return "*"
	case stem == word:
		return word
	case len(stem) < 3, isHex(stem):
		return "*"
	}
	return stem + "*"
}

// numberedNames contain digits, but are not IDs.
var numberedNames = []string{"oauth2", "s3", "ec2", "k8s", "i18n"}

// isRandom reports whether letters look generated rather than written.
func isRandom(letters string) bool {
	if n := len(strings.TrimRightFunc(letters, unicode.IsUpper)); n < len(letters) && 2*n >= len(letters) && camelCase.MatchString(letters[:n]) {
		letters = letters[:n+1] + strings.ToLower(letters[n+1:]) // a final acronym is one word
	}
	upper := countUpper(letters)
	if upper == 0 || upper == len(letters) {
		return len(letters) >= 20 || len(letters) >= 8 && isHex(letters)
	}
	manyCapitals := len(letters) >= 8 && 3*upper > len(letters)
	return manyCapitals || len(letters) >= 20 && !camelCase.MatchString(letters)
}

// camelCase matches letters in which every capital starts a word of at least two letters.
var camelCase = regexp.MustCompile(`^(?:[A-Z]?[a-z])*$`)

// hideAddresses replaces both sides of each e-mail address, and the host in a worker's name such as "celery@web-a".
func hideAddresses(tokens []token) {
	for i := 1; i+1 < len(tokens); i++ {
		if tokens[i].text != "@" || !isAlphanumeric(tokens[i-1].text[0]) {
			continue
		}
		first, last := i, i
		for first > 0 && isAddressPart(tokens[first-1].text) {
			first--
		}
		for last+1 < len(tokens) && (isAddressPart(tokens[last+1].text) || tokens[last+1].text == "-") {
			last++
		}
		for !isAlphanumeric(tokens[last].text[0]) && last > i {
			last--
		}
		hasDomain := slices.ContainsFunc(tokens[i:last], func(t token) bool { return t.text == "." })
		if !hasDomain && tokens[i-1].shape != "*" {
			first = i + 1
		}
		for j := first; j <= last; j++ {
			tokens[j].shape = "*"
		}
	}
}

func isAddressPart(s string) bool {
	return isAlphanumeric(s[0]) && !isLockWord(s) || s == "." || s == "+"
}

// hidePodSuffixes replaces the five random characters that end the name of a Kubernetes pod.
// They may lack a digit, but never have a vowel.
func hidePodSuffixes(tokens []token) {
	for i := 2; i < len(tokens); i++ {
		if t := &tokens[i]; tokens[i-1].text == "-" && len(t.text) == 5 && strings.Trim(t.text, "bcdfghjklmnpqrstvwxz2456789") == "" {
			t.shape = "*"
		}
	}
}

// hideFragments replaces the short pieces into which punctuation cuts a Base64 token.
func hideFragments(tokens []token) {
	for i, t := range tokens {
		if upper := countUpper(t.text); t.shape != "*" || upper == 0 || t.text == strings.ToUpper(t.text) {
			continue
		}
		for _, step := range [...]int{-1, 1} {
			for j := i + step; 0 <= j && j < len(tokens) && isFragment(tokens[j].text); j += step {
				if isAlphanumeric(tokens[j].text[0]) {
					tokens[j].shape = "*"
				}
			}
		}
	}
}

func isFragment(s string) bool {
	if !isAlphanumeric(s[0]) {
		return s != "." && strings.Contains(joints, s)
	}
	if len(s) < 3 { // too short for a word
		return true
	}
	casedLikeWord := countUpper(s[1:]) == 0 || countUpper(s) == len(s)
	isWord := casedLikeWord && !strings.ContainsAny(s, "0123456789")
	return !isWord
}

// joinIDs turns IDs that only punctuation separates into one.
func joinIDs(shape string) string {
	for i := 0; i < len(shape); i++ {
		if shape[i] != '*' {
			continue
		}
		if rest := strings.TrimLeft(shape[i+1:], joints); strings.HasPrefix(rest, "*") {
			shape, i = shape[:i]+rest, i-1
		}
	}
	return shape
}

func countUpper(s string) (n int) {
	for i := range len(s) {
		if isUpper(s[i]) {
			n++
		}
	}
	return n
}

func isHex(s string) bool        { return strings.Trim(s, "0123456789abcdefABCDEF") == "" }
func isUpper(c byte) bool        { return 'A' <= c && c <= 'Z' }
func isLetter(c byte) bool       { return isUpper(c) || 'a' <= c && c <= 'z' }
func isAlphanumeric(c byte) bool { return isLetter(c) || '0' <= c && c <= '9' }
