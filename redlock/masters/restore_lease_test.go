package masters

import (
	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock/masters/internal/replica"
	"testing"
)

// A dispute in format 3 keeps the resync going until the test ends it.
func TestOneProxyResyncsAndBothShowItsProgress(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	first, second := openAt(t, stage.Split, servers...), openAt(t, stage.Split, servers...)
	awaitVoters(t, first, "123", "")
	awaitVoters(t, second, "123", "")
	pauseScrub(servers...)
	servers[0].Must("SET disputed a PX 600000")
	servers[1].Must("SET disputed b PX 600000")
	servers[2].Must("FLUSHALL")
	awaitVoters(t, first, "12", "keys differ between masters")
	awaitVoters(t, second, "12", "keys differ between masters")
	if got := servers[2].Must("KEYS *:restoring:*"); got != "*1" {
		t.Errorf("KEYS of markers: got %s, want one", got)
	}
	servers[1].Must("DEL disputed")
	awaitVoters(t, first, "123", "")
	awaitVoters(t, second, "123", "")
	if got := servers[2].Must("EXISTS " + replica.LeaseKey("redlock")); got != ":0" {
		t.Error("the lease outlasts the admission")
	}
}
