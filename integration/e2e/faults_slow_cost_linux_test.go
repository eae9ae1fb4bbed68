package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// These tests check that the long timeout delays nothing whose outcome is already known.

func TestExpiryIsExactAfterAStall(t *testing.T) {
	tier.Set(t, tier.Timing) // bounds the time to an expiry
	const ttl, tolerance = time.Second, 20 * time.Millisecond
	for _, slow := range stallsOf(longestStall) {
		t.Run(slow.name, func(t *testing.T) {
			s := startSlowSite(t)
			stalled := s.prepare(t, "stalled", time.Minute, "acquire", "extend", "hash-reenter")
			slow.around(t, s, func() { stalled.send(t) })
			stalled.check(t)
			c := dial(t, s.proxy.Addr)
			for _, key := range []string{"string", "hash"} {
				take := takeAs(key == "hash", key, "mine", ttl)
				expect(t, c, take.want, take.args...)
			}
			time.Sleep(ttl + tolerance)
			expect(t, c, ":0", "EXISTS", "string")
			expect(t, c, ":0", "EXISTS", "hash")
		})
	}
}

// quickly is well before the timeout.
const quickly = opTimeout * 2 / 5

func expectWithin(t *testing.T, limit time.Duration, c *harness.Conn, prefix string, args ...string) {
	t.Helper()
	start := time.Now()
	got := on(t, c, args...)
	if took := time.Since(start); took > limit || !strings.HasPrefix(got, prefix) {
		t.Errorf("%.20q: got %s after %v, want %s within %v", args, got, took, prefix, limit)
	}
}

func killMasters(t *testing.T, p *harness.Proxy, m masters) {
	t.Helper()
	for _, r := range m {
		r.Kill()
		waitVotes(t, p, r.Addr(), 0, soon)
	}
}

func TestDenialIsQuickWithOneMasterDown(t *testing.T) {
	tier.Set(t, tier.Timing) // bounds the time to a denial
	m := startMasters(t, 3)
	p := startReady(t, binary, m)
	killMasters(t, p, m[2:])
	for _, copies := range []int{2, 1} {
		key := fmt.Sprint("copies:", copies)
		for _, r := range m[:copies] {
			expect(t, dial(t, r.Addr()), "+OK", acquire(key, "holder", lockTTL)...)
		}
		expectWithin(t, quickly, dial(t, p.Addr), "$-1", acquire(key, "rival", lockTTL)...)
	}
}

func TestErrorIsQuickWithAMajorityDown(t *testing.T) {
	tier.Set(t, tier.Timing) // bounds the time to an error
	m := startMasters(t, 3)
	p := startReady(t, binary, m)
	c := dial(t, p.Addr)
	expect(t, c, "+OK", acquire("held", "mine", lockTTL)...)
	expect(t, c, ":1", "EVAL", kindScripts["$limit"], "1", "counter", lockTTL)
	killMasters(t, p, m[1:])
	for _, args := range [][]string{
		acquire("free", "mine", lockTTL), {"GET", "held"}, extend("held", "mine", lockTTL), release("held", "mine"), {"DEL", "held"},
		{"INCR", "counter"}, {"INCR", "new"}, {"HGET", "hash", "mine"}, {"EVAL", holdHash, "1", "hash", lockTTL, "mine"},
		{"REDLOCK", "LOCK", "fenced", "mine", lockTTL},
	} {
		expectWithin(t, quickly, c, "-UNAVAILABLE NOQUORUM", args...)
	}
}
