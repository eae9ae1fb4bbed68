package replica

import (
	"testing"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
)

func TestOriginOf(t *testing.T) {
	copies := map[rune]Copy{
		'-': {},
		'a': {Kind: redlock.Text, Value: "a", TTL: 1000},
		'b': {Kind: redlock.Text, Value: "b", TTL: 1000},
		'G': {Kind: redlock.Text, Value: "a", TTL: 1000, Tag: codec.Tag{ID: 64}},
		'F': {Kind: redlock.Text, Value: "a", TTL: redlock.Forever},
		'R': {Kind: redlock.WrongType, Record: BareFreeze, TTL: 1000},
		'n': {Kind: redlock.Text, Value: "a", TTL: redlock.NoTTL},
		'l': {Kind: redlock.WrongType, TTL: 1000},
	}
	for want, rows := range map[Origin][]string{
		Proxy:    {"---", "G--", "bGG", "aR-", "F--", "aFF", "lGG"},
		Shared:   {"aa", "aaa", "aa-", "aal", "aaab-"},
		Stranded: {"a-", "a--", "ab-", "aab", "an-", "aa--"},
		Data:     {"n--", "l--", "nF-", "lll"},
	} {
		for _, text := range rows {
			var row []Copy
			for _, c := range text {
				row = append(row, copies[c])
			}
			if got := OriginOf("k", row, func([]byte) bool { return true }); got != want {
				t.Errorf("%s: got %d, want %d", text, got, want)
			}
			if got := OriginOf("k", row, func([]byte) bool { return false }); got == Shared || got == Stranded {
				t.Errorf("%s with unique tokens: got the foreign origin %d", text, got)
			}
		}
	}
}
