package masters

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/internal/stage"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/masters/internal/replica"
)

// These keys are stored in groups whose names differ from their own.
const (
	smallMarker     = "redisson_unlock_latch:{small}:1"
	largeMarker     = "redisson_unlock_latch:{large}:1"
	committedMarker = "redisson_unlock_latch:{reserved}:1"
)

func storePatternKeys(t *testing.T, c *Cluster) {
	t.Helper()
	storeKeys(t, c, "v", "small", "a{small}", "{small}*", smallMarker)
	storeKeys(t, c, strings.Repeat("v", replica.ReadBytes), "b{large}", largeMarker)
	storeKeys(t, c, "v", "{}c")
	primary, marker := []byte("primary"), []byte(committedMarker)
	write := jsonObject{"key": marker, "dump": keysHolding(committedMarker, "v").Dump(marker)}
	storeGroup(t, c, keyspace.New([]byte("reserved"), nil), jsonObject{"intent": jsonObject{"id": 1, "primary": primary, "keys": [][]byte{marker}}})
	storeGroup(t, c, keyspace.New(primary, nil), jsonObject{"commits": []jsonObject{
		{"id": 1, "patches": []jsonObject{{"group": []byte("reserved"), "writes": []jsonObject{write}}}},
	}})
}

func wantPatternKeys(t *testing.T, c *Cluster, when string) {
	t.Helper()
	for pattern, want := range map[string][]string{
		"small":                    {"small"},
		"*small*":                  {"a{small}", smallMarker, "small", "{small}*"},
		"[ab]{*}":                  {"a{small}", "b{large}"},
		`{small}\*`:                {"{small}*"},
		"{}?":                      {"{}c"},
		"*:1":                      {largeMarker, committedMarker, smallMarker},
		`[q-s]?\disson_unl[^x]ck*`: {largeMarker, committedMarker, smallMarker},
		committedMarker:            {committedMarker},
		"large":                    nil,
		"redisson":                 nil,
	} {
		f := KeyFilter{Pattern: []byte(pattern)}
		if got, err := c.Keys(t.Context(), 0, f); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: KEYS %s = %q, %v; want %q", when, pattern, got, err, want)
		}
		seen, _ := scanToEnd(t, f, func(int) *Cluster { return c })
		if got := slices.Sorted(maps.Keys(seen)); !slices.Equal(got, want) {
			t.Errorf("%s: SCAN MATCH %s = %q, want %q", when, pattern, got, want)
		}
	}
	wantCount(t, c, 8)
}

func TestPatternsFindKeysInGroupsOfEmbeddedMasters(t *testing.T) {
	c := openAt(t, stage.Unified)
	storePatternKeys(t, c)
	wantPatternKeys(t, c, "healthy")
}

func TestPatternsFindKeysInGroupsOfRedisMasters(t *testing.T) {
	t.Parallel()
	c, servers, _ := openUnscrubbed(t)
	groups := []string{"small", "large", "reserved", "primary", "{}c"}
	for _, lagging := range servers {
		storePatternKeys(t, c)
		awaitRecords(t, servers, groups...)
		lagging.Must("DEL small large reserved a{small} b{large} {}c")
		wantPatternKeys(t, c, "a master lacks the records")
	}
	storePatternKeys(t, c)
	awaitRecords(t, servers, groups...)
	for _, s := range servers {
		s.Must("ACL SETUSER default -hstrlen")
	}
	wantPatternKeys(t, c, "HSTRLEN is denied")
	servers[0].Kill()
	awaitVoters(t, c, "23", "")
	wantPatternKeys(t, c, "a master has failed")
}

func TestListingsIgnoreALaggingMastersValue(t *testing.T) {
	t.Parallel()
	c, servers, _ := openUnscrubbed(t)
	for _, lagging := range servers {
		storeKeys(t, c, "v", "small", smallMarker)
		awaitRecords(t, servers, "small")
		lagging.Must("COPY small redlock-proxy:old REPLACE")
		storeKeys(t, c, "v", "{small}new")
		awaitRecords(t, servers, "small")
		lagging.Must("RENAME redlock-proxy:old small")
		wantCount(t, c, 1)
		if got, err := c.Keys(t.Context(), 0, KeyFilter{Pattern: []byte("*small*")}); err != nil || !slices.Equal(got, []string{"{small}new"}) {
			t.Errorf("got %q, %v; want only the new key", got, err)
		}
	}
}

// awaitRecords waits until all servers have accepted the same values of some groups.
func awaitRecords(t *testing.T, servers []*realredis.Server, groups ...string) {
	t.Helper()
	for _, group := range groups {
		realredis.Await(t, "every master has "+group, func() bool {
			command := "HGET " + group + " accepted"
			first := servers[0].Must(command)
			return !slices.ContainsFunc(servers, func(s *realredis.Server) bool { return s.Must(command) != first })
		})
	}
}
