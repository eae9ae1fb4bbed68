package masters

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/membership"
)

func TestQuorumOfOneGrowsWithoutDelayedRestart(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	c, other := quorumOf(t, 1, servers)
	hold(t, c, 5)
	if _, err := c.Change(t.Context(), SetChange{Add: servers[1].Addr, Remove: servers[0].Addr}); err == nil || !strings.Contains(err.Error(), "only master") {
		t.Errorf("replacing the only master: got %v, want a refusal", err)
	}
	for n := 2; n <= 3; n++ {
		mustChange(t, c, SetChange{Add: servers[n-1].Addr})
		awaitVoters(t, c, "123"[:n], "")
		awaitVoters(t, other, "123"[:n], "")
		wantHeld(t, servers[n-1], 5)
		mustBeHeld(t, other, 5)
	}
}

func TestSimulationIsDeterministic(t *testing.T) {
	trace := func(seed uint64) string {
		s := runSeed(seed, func(c *simConfig) { c.changes, c.flushes, c.registers = true, true, true })
		return fmt.Sprintf("%d events, %+v", s.seq, s.count)
	}
	for seed := range uint64(5) {
		if first, second := trace(seed), trace(seed); first != second {
			t.Errorf("seed %d: first %s, then %s", seed, first, second)
		}
	}
}

func TestAnotherProxyTakesOverAnAbandonedResync(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	first := openCluster(t, servers...)
	awaitVoters(t, first, "123", "")
	hold(t, first, 5)
	servers[0].Must("ACL SETUSER default -scan") // keeps the resync from finishing
	servers[2].Kill()
	servers[2].Start()
	awaitVoters(t, first, "12", "resync in progress")
	first.Close()
	servers[0].Must("ACL SETUSER default +scan")
	servers[2].Kill()
	servers[2].Start()
	awaitVoters(t, openCluster(t, servers...), "123", "")
	wantHeld(t, servers[2], 5)
}

func TestStatusReportsAStalledResync(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	c := openCluster(t, servers...)
	awaitVoters(t, c, "123", "")
	servers[0].Must("ACL SETUSER default -scan")
	servers[2].Must("FLUSHALL")
	watch := &c.databases[0].reconciler.ups[2].stall
	var h health.Summary
	realredis.Await(t, "a stalled resync and its error", func() bool {
		watch.mu.Lock()
		watch.since -= stallTimeout
		watch.mu.Unlock()
		h = c.verdict().Summary()
		return strings.Contains(h.Sentence, "recovery has stalled: SCAN: NOPERM")
	})
	if h.Tone != health.Act || strings.Contains(h.Step, "Nothing to do") || !strings.Contains(h.Sentence, servers[0].Addr) {
		t.Errorf("got %+v, want a call to act that names %s", h, servers[0].Addr)
	}
	servers[0].Must("ACL SETUSER default +scan")
	awaitVoters(t, c, "123", "")
}

func TestOnlyNewGroundCountsAsProgress(t *testing.T) {
	var w stallWatch
	var got []bool
	for i, pages := range []int64{1, 2, 3, 1, 3, 4} { // the second attempt starts at index 3
		now, r := time.Duration(i)*stallTimeout, health.Master{Cause: membership.Resynchronises}
		w.advance(now, pages)
		w.check(&r, now, stallTimeout)
		got = append(got, r.Cause == membership.Stalled)
	}
	if want := []bool{false, false, false, false, true, false}; !slices.Equal(got, want) {
		t.Errorf("stalled: got %v, want %v", got, want)
	}
}

// Each source lacks a third of the keys, and they fill many pages.
func TestResyncCopiesTheUnionOfItsSourcesOnce(t *testing.T) {
	t.Parallel()
	const keys = 6000
	servers := startServers(t, 3)
	first := openCluster(t, servers...)
	awaitVoters(t, first, "123", "")
	first.Close()
	pauseScrub(servers[:2]...)
	for i, s := range servers[:2] {
		do(t, clientOf(t, s), "EVAL", "for k = 1, ARGV[1] do if k % 3 ~= 0 + ARGV[2] then redis.call('SET', 'k' .. k, k, 'EX', 600) end end return 1", "0", fmt.Sprint(keys), fmt.Sprint(i))
	}
	servers[2].Must("FLUSHALL")
	c := openCluster(t, servers...)
	awaitVoters(t, c, "123", "")
	held, err := do(t, clientOf(t, servers[2]), "KEYS", "k*").AsStrSlice()
	if failures, copied := c.Resyncs(); len(held) != keys || failures == 0 && copied != keys {
		t.Errorf("%d keys held (%v) and %d copied, want %d", len(held), err, copied, keys)
	}
}
