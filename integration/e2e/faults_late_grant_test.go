package e2e

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/tier"
)

// The votes for an acquire arrive after a fifth of its TTL. Its proxy cannot renew the grant, because another
// proxy has frozen the key, and cannot repeat the acquire, because a pipelined command has followed it.
func TestLatePipelinedAcquireOfAFrozenKeyIsExtended(t *testing.T) {
	tier.Set(t, tier.Timing) // the freeze must precede the delayed votes
	const ttl, roundTrip = 4 * time.Second, 800 * time.Millisecond
	const freeze = "redis.call('HSET', KEYS[2], 'f', 1) return redis.call('STRLEN', KEYS[1])"
	m := startMasters(t, 3)
	relays, addrs := relayed(t, m)
	other := dial(t, startProxy(t, m).Addr)
	slow := startProxyOn(t, addrs)
	for _, addr := range addrs {
		waitVotes(t, slow, addr, 1, soon)
	}
	setRoundTrip := func(d time.Duration) {
		for _, relay := range relays {
			relay.Delay(d / 2)
		}
	}

	c := dial(t, slow.Addr)
	setRoundTrip(roundTrip)
	c.Queue(acquire("k", "mine", strconv.FormatInt(ttl.Milliseconds(), 10))...)
	c.Queue("GET", "k")
	noError(t, c.Flush())
	awaitStoredAs(t, m, "k", storedByRedlock)
	expect(t, other, ":4", "EVAL", freeze, "2", "k", "{k}hash")
	awaitStoredAs(t, m, "k", storedInRegister)
	setRoundTrip(0)
	for _, want := range []string{"+OK", `"mine"`} {
		if got, err := c.Read(); got != want {
			t.Fatalf("got %s, %v; want %s", got, err, want)
		}
	}

	// Without an extension, the lock would have lost half of the round trip.
	left, err := time.ParseDuration(strings.TrimPrefix(on(t, other, "PTTL", "k"), ":") + "ms")
	if least := ttl - roundTrip/4; err != nil || left < least {
		t.Errorf("the lock has %v left (%v), want at least %v", left, err, least)
	}
	expect(t, other, "$-1", acquire("k", "rival", lockTTL)...)
	expect(t, c, ":1", release("k", "mine")...)
	expect(t, other, "+OK", acquire("k", "rival", lockTTL)...)
}
