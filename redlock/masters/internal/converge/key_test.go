package converge

import (
	"strings"
	"testing"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/register/acceptor"
)

func lock(id redlock.GrantID, ttl int64) replica.Copy {
	return replica.Copy{Kind: redlock.Text, Value: "token", Tag: codec.Tag{ID: id}, TTL: ttl}
}

func frozen(l replica.Copy) replica.Copy {
	return replica.Copy{Kind: redlock.WrongType, Record: replica.BareFreeze, Frozen: &l}
}

func value(ballot int64) replica.Copy {
	return replica.Copy{Kind: redlock.WrongType, Record: &acceptor.Record{Accepted: acceptor.Ballot{Time: ballot}}}
}

var copies = map[string]replica.Copy{
	"-": {}, "a": lock(10, 5000), "b": lock(11, 5000), "c": lock(12, 5000),
	"short": lock(10, 1000), "no-id": lock(0, 5000), "no-ttl": lock(0, redlock.NoTTL),
	"frozen": frozen(lock(10, 5000)), "placeholder": frozen(lock(codec.PlaceholderTag.ID, 5000)),
	"freeze": {Kind: redlock.WrongType, Record: replica.BareFreeze}, "list": {Kind: redlock.WrongType},
	"v1": value(1), "v2": value(2), "v3": value(3),
}

func read(masters string) key {
	k := key{name: "key", tolerance: 200}
	for name := range strings.FieldsSeq(masters) {
		k.copies = append(k.copies, copies[name])
	}
	return k
}

func TestAgrees(t *testing.T) {
	for name, tt := range map[string]struct {
		first, later string
		want         bool
	}{
		"the same grant":                 {"a a a", "a a a", true},
		"a missing copy":                 {"a a -", "a a -", false},
		"a leftover":                     {"- - a", "- - a", false},
		"a leftover under a busy lock":   {"b b a", "c c a", false},
		"a busy lock":                    {"a a -", "- b b", true},
		"a repaired copy":                {"a a -", "a a a", true},
		"a missed extend":                {"a a short", "a a short", false},
		"one copy that lasts longer":     {"a short short", "a short short", true},
		"a copy without an ID":           {"a a no-id", "a a no-id", true},
		"a frozen copy":                  {"a a frozen", "a a frozen", true},
		"a freeze in place of a copy":    {"a a freeze", "a a freeze", false},
		"a placeholder":                  {"- - placeholder", "- - placeholder", false},
		"non-lock keys and a freeze":     {"list no-ttl freeze", "list no-ttl freeze", true},
		"a stale value":                  {"v2 v2 v1", "v3 v3 v1", false},
		"a missing value":                {"v1 v1 -", "v2 v2 -", false},
		"a busy group":                   {"v2 v2 v1", "v3 v3 v2", true},
		"a group that expired meanwhile": {"v1 v1 -", "- - -", true},
	} {
		if got := read(tt.later).agrees(read(tt.first).suspect()); got != tt.want {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}
