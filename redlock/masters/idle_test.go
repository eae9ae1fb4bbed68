package masters

import (
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/membership"
)

func TestStoredOffsetsStandIn(t *testing.T) {
	reading := func(wall, ahead, longest time.Duration, serial uint64) offsets {
		return offsets{Wall: wall * time.Second, Masters: []offset{{membership.Admission{Serial: serial}, ahead * time.Second, ahead * time.Second}}, Longest: longest}
	}
	for name, c := range map[string]struct {
		stored offsets
		want   time.Duration
	}{
		"recent":                  {reading(98, 0, 7, 1), 3 * time.Second},
		"old":                     {reading(94, 0, 7, 1), 0},
		"old, by a fast clock":    {reading(99, -5, 7, 1), 0},
		"from the future":         {reading(101, 0, 7, 1), 0},
		"with a shorter TTL":      {reading(98, 0, 6, 1), 0},
		"about another admission": {reading(98, 0, 7, 2), 0},
	} {
		if got := c.stored.freshFor(reading(100, 0, 7, 1)); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestFullMasterStoresOffsets(t *testing.T) {
	t.Parallel()
	s, key := realredis.Run(t), codec.OffsetsKey("redlock")
	awaitVoters(t, openCluster(t, s), "1", "")
	s.Must("CONFIG SET maxmemory 1")
	s.Must("DEL " + key)
	realredis.Await(t, "the offsets", func() bool { return s.Must("EXISTS "+key) == ":1" })
}

func TestObjectionIsReadOnlyForAYes(t *testing.T) {
	t.Parallel()
	c, servers, m := openUnscrubbed(t)
	servers[0].Must("RPUSH " + slowKey("redlock") + " x") // each read now counts as an error
	read := func() bool {
		stats, _ := do(t, m[0], "INFO", "errorstats").ToString()
		return strings.Contains(stats, "WRONGTYPE")
	}
	do(t, m[0], "SET", verifiedKey("redlock"), note{State: noteMissing, Reason: "planted"}.String())
	realredis.Await(t, "a no", func() bool { return c.databases[0].verifier.finding.Load().Reason == "planted" })
	for range 100 {
		if c.OKToStop().OK || read() {
			t.Fatal("got a yes or a read of the objection, want neither")
		}
	}
	do(t, m[0], "DEL", verifiedKey("redlock"))
	if awaitOKToStop(t, c); !read() {
		t.Error("got a yes without a read of the objection")
	}
}
