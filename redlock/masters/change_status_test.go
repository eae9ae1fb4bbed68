package masters

import (
	"slices"
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/membership"
)

func TestStatusNamesTheCommandAfterAnInterruptedRefill(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 5)
	c, other := quorumOf(t, 5, servers)
	c.inUse()[0].reconciler.give(4, membership.Leave)
	c.Close()
	realredis.Await(t, "the command", func() bool {
		return strings.Contains(other.verdict().Summary().Step, servers[4].Addr+": repeat REDLOCK MASTERS REMOVE")
	})
	mustChange(t, other, SetChange{Remove: servers[4].Addr})
	wantSize(t, other, 4)
}

func TestStatusNamesTheCommandIfADatabaseMissedARemoval(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 4)
	c, other := quorumOf(t, 4, servers)
	if _, err := other.DB(3); err != nil {
		t.Fatal(err)
	}
	realredis.Await(t, "four votes in database 3", func() bool {
		return !slices.ContainsFunc(other.Report(), func(m health.Master) bool { return m.Reason != "" })
	})
	removal := SetChange{Remove: servers[3].Addr}
	if _, err := c.inUse()[0].reconciler.change(t.Context(), removal); err != nil {
		t.Fatal(err)
	}
	c.Close()
	named := func() bool {
		return strings.Contains(other.Report()[3].Reason, "REDLOCK MASTERS REMOVE "+removal.Remove)
	}
	realredis.Await(t, "the command", named)
	awaitVoters(t, other, "123", "")
	if mustChange(t, other, removal); named() {
		t.Error("status names the command after it has run")
	}
}
