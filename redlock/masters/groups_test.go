package masters

import (
	"strconv"
	"strings"
	"testing"

	"redlock-proxy/internal/stage"
	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
)

// change stores every value with an infinite horizon, as earlier releases left it after
// INCR and EXPIRE.
func TestScrubCollectsLeakedRecordsOnFullMasters(t *testing.T) {
	servers := startServers(t, 3)
	old := openCluster(t, servers...)
	awaitVoters(t, old, "123", "")
	large := strings.Repeat("x", 2*scrubBytes)
	groups := map[string]struct {
		commands    []string
		least, most int64 // of the record's TTL
	}{
		"expired": {[]string{"INCR expired", "PEXPIRE expired 1"}, -2, 60_000},
		"large":   {[]string{"SADD large " + large, "PEXPIRE large 1"}, -2, 60_000},
		"later":   {[]string{"INCR later", "EXPIRE later 3600"}, 3_400_000, 3_700_000},
		"mixed":   {[]string{"SET {mixed}a " + large + " PX 1", "INCR {mixed}b"}, redlock.Forever / 2, 2 * redlock.Forever},
	}
	for name, g := range testenv.Sorted(groups) {
		change(t, old, name, encodedGroup(name, g.commands...))
	}
	old.Drain(t.Context())
	old.Close()
	for _, s := range servers {
		s.Must("CONFIG SET maxmemory 1")
	}
	openCluster(t, servers...)
	realredis.Await(t, "each record lives as long as its keys", func() bool {
		for name, g := range groups {
			for _, s := range servers {
				if ttl, _ := strconv.ParseInt(s.Must("PTTL " + name)[1:], 10, 64); ttl < g.least || ttl > g.most {
					return false
				}
			}
		}
		return true
	})
}

func TestRecordThatExpiresDuringAResyncDoesNotSurviveInASnapshot(t *testing.T) {
	servers := startServers(t, 3, "--save", "3600 1000000")
	c := openAt(t, stage.Split, servers...) // in format 4 a dispute ends after some seconds
	awaitVoters(t, c, "123", "")
	peers, restarted := servers[:2], servers[2]
	change(t, c, "counter", "5")
	c.Drain(t.Context())
	restarted.Terminate() // saves
	awaitVoters(t, c, "12", "")
	for i, s := range peers {
		s.Must("SET copied token EX 600")
		s.Must("SET disputed " + strconv.Itoa(i) + " EX 600") // holds up the resync
	}
	restarted.Start()
	realredis.Await(t, "the resync is under way", func() bool { return restarted.Must("EXISTS copied") == ":1" })
	for _, key := range []string{"counter", "disputed"} {
		for _, s := range peers {
			s.Must("DEL " + key)
		}
	}
	awaitVoters(t, c, "123", "")
	if restarted.Must("HEXISTS counter accepted") != ":0" {
		t.Error("the restarted master still has the value")
	}
}
