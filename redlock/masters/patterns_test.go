package masters

import (
	"fmt"
	"sync"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/membership"
)

func entryOf(serial uint64, patterns ...string) membership.Patterns {
	return membership.Patterns{Serial: serial, Lock: membership.NewStringSet(patterns)}
}

func wantEntry(t *testing.T, c *Cluster, want membership.Patterns) {
	t.Helper()
	if got, err := c.SyncPatterns(t.Context(), "shop", membership.Patterns{}); err != nil || !got.Equal(want) {
		t.Errorf("got %v (%v), want %v", got, err, want)
	}
}

func proposeEntry(t *testing.T, c *Cluster, p membership.Patterns) {
	t.Helper()
	if _, err := c.ProposePatterns(t.Context(), "shop", p); err != nil {
		t.Error(err)
	}
}

func TestOneOfConcurrentProposalsWins(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	a, b := openCluster(t, servers...), openCluster(t, servers...)
	awaitVoters(t, a, "123", "")
	awaitVoters(t, b, "123", "")
	for serial := uint64(1); serial <= 20; serial++ {
		var proposals sync.WaitGroup
		proposals.Go(func() { proposeEntry(t, a, entryOf(serial, "a")) })
		proposals.Go(func() { proposeEntry(t, b, entryOf(serial, "b")) })
		proposals.Wait()
		if got, err := a.SyncPatterns(t.Context(), "shop", membership.Patterns{}); err != nil || got.Serial != serial || got.Closed {
			t.Fatalf("got %v (%v), want one of the proposals with serial %d", got, err, serial)
		}
	}
}

func TestEntryNeedsAMajorityButNoFreeMemory(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	c := openCluster(t, servers...)
	awaitVoters(t, c, "123", "")
	for _, s := range servers {
		s.Must("CONFIG SET maxmemory 1")
	}
	crash(t, c, servers[0])
	proposeEntry(t, c, entryOf(1, "a"))
	wantEntry(t, c, entryOf(1, "a"))
	crash(t, c, servers[1])
	if got, err := c.SyncPatterns(t.Context(), "shop", membership.Patterns{}); err == nil {
		t.Errorf("got %v from one of three masters", got)
	}
}

func TestEntryOnAMinorityIsFound(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	c := openCluster(t, servers...)
	awaitVoters(t, c, "123", "")
	for i := range 30 { // the master that has it must sometimes answer last
		application, want := fmt.Sprint(i), entryOf(3, "a")
		do(t, clientOf(t, servers[i%3]), "HSET", replica.PatternsKey(c.cfg.Name), patternsField(application), want.String())
		if got, err := c.SyncPatterns(t.Context(), application, membership.Patterns{}); err != nil || !got.Equal(want) {
			t.Fatalf("got %v (%v), want %v", got, err, want)
		}
	}
}

func TestDelayedRestartCopiesTheEntries(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	c := openCluster(t, servers...)
	awaitVoters(t, c, "123", "")
	proposeEntry(t, c, entryOf(1, "a"))
	stores := func(s *realredis.Server) bool {
		return s.Must("HEXISTS "+replica.PatternsKey(c.cfg.Name)+" "+patternsField("shop")) == ":1"
	}
	realredis.Await(t, "the last master has the entry", func() bool { return stores(servers[2]) })
	restart(t, c, servers[:2]...)
	awaitVoters(t, c, "123", "")
	if !stores(servers[0]) || !stores(servers[1]) {
		t.Error("a restored master lacks the entry")
	}
}

func TestRaisedRevisionReachesOtherProxiesAndOutlastsItsLoss(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	a, b := openCluster(t, servers...), openCluster(t, servers...)
	awaitVoters(t, a, "123", "")
	awaitVoters(t, b, "123", "")
	for _, c := range []*Cluster{a, b, a} {
		if err := c.RaiseRevision(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	realredis.Await(t, "the other proxy sees the counter", func() bool {
		p, _, known := b.Placement()
		return known && p.Revision == 3
	})
	a.Close()
	const drop = `redis.call('set', KEYS[1], (redis.call('get', KEYS[1]):gsub('"revision":3,', '')))`
	for _, s := range servers { // as release 0.12.0 does
		do(t, clientOf(t, s), "EVAL", drop, "1", membership.RecordKey(b.cfg.Name))
	}
	first := clientOf(t, servers[0])
	realredis.Await(t, "the counter is restored", func() bool {
		b.Placement() // an idle proxy reads the records only on demand
		text, _ := do(t, first, "GET", membership.RecordKey(b.cfg.Name)).AsBytes()
		r, err := membership.ParseRecord(text, b.cfg.Name)
		return err == nil && r.Revision == 3
	})
}
