package e2e

import (
	"testing"
)

// Repair needs a quorum of copies, so only the granting proxy can give the third master this lock.
func TestContestedLockSurvivesAMaster(t *testing.T) {
	m := startMasters(t, 3)
	granting, other := dial(t, startProxy(t, m).Addr), dial(t, startProxy(t, m).Addr)
	third := dial(t, m[2].Addr())
	expect(t, third, "+OK", acquire("k", "rival", lockTTL)...)
	expect(t, granting, "+OK", acquire("k", "mine", lockTTL)...)
	m[0].Kill()
	expect(t, third, ":1", "DEL", "k")
	expect(t, other, `"mine"`, "GET", "k")
	expect(t, other, "$-1", acquire("k", "rival", lockTTL)...)
	expect(t, other, ":1", release("k", "mine")...)
}

// The third master's freeze shuts out every offer, so the granting proxy must adopt the value.
func TestValueBesideAFreezeSurvivesAMaster(t *testing.T) {
	m := startMasters(t, 3)
	granting, other := dial(t, startProxy(t, m).Addr), dial(t, startProxy(t, m).Addr)
	expect(t, other, ":1", "INCR", "{a}frozen")
	awaitReplyWith(t, dial(t, m[2].Addr()), ":1", "COPY", "{a}frozen", "{b}k")
	expect(t, granting, "+OK", acquire("{b}k", "100", lockTTL)...)
	m[0].Kill()
	expect(t, other, ":101", "INCR", "{b}k")
}

func TestAcquireWhoseVotesWereLostIsGranted(t *testing.T) {
	m := startMasters(t, 3)
	relays, addrs := relayed(t, m)
	c, other := dial(t, startProxyOn(t, addrs).Addr), dial(t, startProxy(t, m).Addr)
	for _, r := range relays {
		r.LoseReplies(true)
	}
	n := sendPipeline(t, c, heldForLong+";SETNX @2 mine", "k")
	awaitReplyWith(t, other, ":2", "EXISTS", "k", "k2")
	for _, r := range relays {
		r.Cut()
		r.LoseReplies(false)
	}
	if got := readReplies(t, c, n); got[0] != "+OK" || got[1] != ":1" {
		t.Errorf("got %q, want both locks", got)
	}
	expect(t, other, ":2", "EXISTS", "k", "k2")
}
