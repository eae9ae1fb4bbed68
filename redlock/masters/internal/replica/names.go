package replica

import (
	"redlock-proxy/internal/glob"
	"redlock-proxy/internal/keyname"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/membership"
	"slices"
	"strings"
)

// KeyFilter says which keys are asked for.
type KeyFilter struct {
	Pattern []byte // as in KEYS; nil: any
	Type    string // as in SCAN … TYPE; empty: any
	// Expired includes the keys that have only their padding left. A list needs them if a write
	// may depend on it.
	Expired bool
}

// SizeOf is the number of bytes of some keys.
func SizeOf(keys []string) (n int) {
	for _, key := range keys {
		n += len(key)
	}
	return n
}

// Accepts reports whether a key of a type is asked for. Only a pattern for receipts lists them.
func (f *KeyFilter) Accepts(key, typ string) bool {
	if keyname.IsReceipt(key) && !keyname.IsReceipt(f.Pattern) {
		return false
	}
	nameMatches := f.AcceptsAnyName() || glob.Match(string(f.Pattern), key)
	return nameMatches && (f.Type == "" || strings.EqualFold(f.Type, typ))
}

// AcceptsAnyName reports whether the filter has no pattern, or only an asterisk.
func (f *KeyFilter) AcceptsAnyName() bool { return f.Pattern == nil || string(f.Pattern) == "*" }

// Matches reports whether an embedded master lists a string at this key.
func (f *KeyFilter) Matches(key string) bool { return f.Accepts(key, TypeString) }

// GroupOf returns the name of a key's group.
func GroupOf(key string) string { return string(keyspace.Group([]byte(key))) }

// The types that TYPE answers for the keys of a proxy.
const (
	TypeNone   = "none"
	TypeString = "string"
	TypeHash   = "hash"
)

// TypeExpired stands for a string that has only its padding left.
const TypeExpired = "expired"

// Gone is what PTTL answers for a key that does not exist.
const Gone = -2

// InlineBytes is the size of the largest group that is decoded from a master's copy. A larger
// one is read through the register.
const InlineBytes = 4 << 10

func WithoutOwn(keys []string) []string {
	return slices.DeleteFunc(keys, func(key string) bool { return strings.HasPrefix(key, membership.OwnKeys) })
}
