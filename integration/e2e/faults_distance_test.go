package e2e

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// TestDistantProxyGrantsTheFullTTL uses a round trip of twice the fixed slack.
func TestDistantProxyGrantsTheFullTTL(t *testing.T) {
	tier.Set(t, tier.Timing) // needs a steady round trip
	const ttl, roundTrip = 600 * time.Millisecond, 120 * time.Millisecond
	m := startMasters(t, 3)
	near := dial(t, startProxy(t, m).Addr)
	relays, addrs := relayed(t, m)
	for _, r := range relays {
		r.Delay(roundTrip / 2)
	}
	far := dial(t, startProxyOn(t, addrs).Addr)
	ms := fmt.Sprint(ttl.Milliseconds())
	for key, lock := range map[string][]string{
		"string": {"SET", "string", "token", "NX", "PX", ms},
		"hash":   {"EVAL", "redis.call('hincrby', KEYS[1], 'owner', 1) redis.call('pexpire', KEYS[1], ARGV[1]) return redis.status_reply('OK')", "1", "hash", ms},
	} {
		sent, longest := time.Now(), ttl
		earliestEnd := sent.Add(roundTrip + ttl)
		expect(t, far, "+OK", lock...)
		if rounds := map[string]time.Duration{"string": 1, "hash": 2}[key]; time.Since(sent) >= 2*rounds*roundTrip {
			longest += roundTrip // a retry gets a larger allowance
		}
		reply := on(t, far, "PTTL", key)
		if left, err := strconv.ParseInt(strings.TrimPrefix(reply, ":"), 10, 64); err != nil || left > longest.Milliseconds() {
			t.Errorf("%s: PTTL is %s, want at most %v", key, reply, longest)
		}
		eventually(t, soon, func() error {
			if reply := on(t, near, "EXISTS", key); reply != ":0" {
				return fmt.Errorf("EXISTS %s is %s", key, reply)
			}
			return nil
		})
		if early := time.Until(earliestEnd); early > 0 {
			t.Errorf("%s expired %v early", key, early)
		}
	}
}

// TestBurstIsGrantedInFull sends more acquires at once than the masters serve within the slack.
func TestBurstIsGrantedInFull(t *testing.T) {
	tier.Set(t, tier.Timing) // must finish within the op timeout
	const clients, each = 30, 1000
	p := startProxy(t, startMasters(t, 3))
	conns := make([]*harness.Conn, clients)
	for i := range conns {
		conns[i] = dial(t, p.Addr)
		for n := range each {
			conns[i].Queue("SET", fmt.Sprint(i, ":", n), "token", "NX", "PX", "1000")
		}
		if err := conns[i].Flush(); err != nil {
			t.Fatal(err)
		}
	}
	for i, c := range conns {
		for n := range each {
			if reply, err := c.Read(); reply != "+OK" {
				t.Fatalf("acquire %d of client %d: %s, %v", n, i, reply, err)
			}
		}
	}
}
