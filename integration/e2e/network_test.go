package e2e

import (
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// relayed puts a network in front of each master.
func relayed(t *testing.T, m masters) (relays []*harness.Relay, addrs []string) {
	t.Helper()
	for _, r := range m {
		relay, err := harness.StartRelay(r.Addr())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(relay.Close)
		relays = append(relays, relay)
		addrs = append(addrs, relay.Addr())
	}
	return relays, addrs
}

// TestASlowMasterIsNotWaitedFor (pitfall 3), but gets its copy all the same, so
// that a lock does not rest on a bare majority (pitfall 5).
func TestASlowMasterIsNotWaitedFor(t *testing.T) {
	m := startMasters(t, 3)
	p := startProxy(t, m, "--op-timeout", soon.String()) // the master is slow, but not late
	c := dial(t, p.Addr)
	for _, r := range m {
		waitStanding(t, p.Addr, r, "votes")
	}
	m[1].Freeze()
	for _, s := range cycle("released", "mine") {
		expect(t, c, s.want, s.args...)
	}
	expect(t, c, "+OK", acquire("held", "mine", lockTTL)...)
	if got := standing(t, p.Addr, m[1]); got != "votes" {
		t.Errorf("the proxy answered only after it gave up on the slow master: %s", got)
	}
	m[1].Thaw()
	waitHeld(t, m, "held", "mine")
	expect(t, c, ":1", release("held", "mine")...)
	m.waitEmpty(t, soon)
}
