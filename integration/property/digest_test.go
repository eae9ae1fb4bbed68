package property

import (
	"slices"
	"strings"
	"testing"
)

// withOneReply removes GET from a SET with a malformed digest. Redis 8.8 answers that with the
// old value and an error, which shifts all later replies.
func withOneReply(c command) command {
	const digestLength = 16
	i := slices.IndexFunc(c, func(w word) bool { return isOneOf(w.text, "IFDEQ IFDNE") })
	if i < 0 || i == len(c)-1 || len(c[i+1].text) == digestLength {
		return c
	}
	return slices.DeleteFunc(c, func(w word) bool { return w.text == "GET" })
}

func TestOnlyAMalformedDigestLosesItsGet(t *testing.T) {
	parse := func(text string) (c command) {
		for w := range strings.FieldsSeq(text) {
			c = append(c, word{text: w})
		}
		return c
	}
	for text, want := range map[string]string{
		"SET k v IFDEQ x GET":                "SET k v IFDEQ x",
		"SET k v IFDNE 0 GET KEEPTTL":        "SET k v IFDNE 0 KEEPTTL",
		"SET k v IFDEQ 0000000000000000 GET": "SET k v IFDEQ 0000000000000000 GET",
		"SET k v IFEQ x GET":                 "SET k v IFEQ x GET",
	} {
		if got := withOneReply(parse(text)); !slices.Equal(got, parse(want)) {
			t.Errorf("%s: got %v, want %s", text, got, want)
		}
	}
}
