package e2e

import (
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

func TestWrongAddressesHeal(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	direct := startReady(t, binary, m)
	expectPart(t, do(t, direct.Addr, acquire("held", "me", hourTTL)...), "+OK")
	var proxies []*harness.Proxy
	for _, tt := range []struct {
		wrong masters
		shows string
	}{
		{masters{m[0], m[0], m[2]}, "same server"},
		{masters{m[1], m[0], m[2]}, "3 of 3"},
		{masters{m[1], m[2], m[0]}, "3 of 3"},
		{masters{m[0], m[0], m[1]}, "same server"},
	} {
		relays, addrs := relayed(t, tt.wrong)
		p := startUnreadyProxy(t, addrs)
		waitPart(t, p.Addr, tt.shows, "REDLOCK", "STATUS")
		for i, relay := range relays {
			relay.Retarget(m[i].Addr())
		}
		proxies = append(proxies, p)
	}
	for _, p := range proxies {
		waitPart(t, p.Addr, "held", "KEYS", "hel?")
		waitReadmitted(t, p, m)
	}
	expectLocking(t, proxies...)
}

func TestMessagesLeaveTheWrongServer(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	m := startMasters(t, 3)
	relays, addrs := relayed(t, m)
	p := startProxyOn(t, addrs)
	on(t, dial(t, p.Addr), "SUBSCRIBE", "news")
	waitPart(t, m[1].Addr(), ":1", "PUBSUB", "NUMSUB", "news")
	relays[1].Retarget(m[0].Addr())
	do(t, m[1].Addr(), "CLIENT", "KILL", "TYPE", "pubsub")
	waitPart(t, m[0].Addr(), ":2", "PUBSUB", "NUMSUB", "news")
	relays[1].Retarget(m[1].Addr())
	for _, r := range m {
		waitPart(t, r.Addr(), ":1", "PUBSUB", "NUMSUB", "news")
	}
}

func TestBootstrapIsExaminedAgain(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	denying := startMasters(t, 3)
	do(t, denying[0].Addr(), "ACL", "SETUSER", "default", "-dbsize")
	p := startUnreadyProxy(t, denying.addrs())
	waitPart(t, p.Addr, "cannot check whether", "REDLOCK", "STATUS")
	do(t, denying[0].Addr(), "ACL", "SETUSER", "default", "+dbsize")

	m, other := startMasters(t, 3), startRedis(t)
	do(t, other.Addr(), "SET", "session", "x")
	relays, addrs := relayed(t, masters{other, m[1], m[2]})
	q := startUnreadyProxy(t, addrs)
	waitPart(t, q.Addr, "holds 1 keys", "REDLOCK", "STATUS")
	relays[0].Retarget(m[0].Addr())

	waitReadmitted(t, p, denying)
	waitReadmitted(t, q, m)
}

func TestClocksFollowTheirMastersToOtherAddresses(t *testing.T) {
	t.Parallel()
	clocks := newClocks(t, 2)
	clocks[0].Step(time.Minute)
	clocks[1].Step(2 * time.Minute)
	m := startMastersWithClocks(t, clocks...)
	relays, addrs := relayed(t, m)
	p := startProxyOn(t, addrs)
	waitReadmitted(t, p, m)
	expectPart(t, do(t, p.Addr, acquire("held", "me", hourTTL)...), "+OK")
	rotate := func(by int, meanwhile func()) {
		for i, relay := range relays {
			relay.Lose(true)
			relay.Cut()
			waitVotes(t, p, addrs[i], 0, soon)
			relay.Retarget(m[(i+by)%len(m)].Addr())
		}
		meanwhile()
		for _, relay := range relays {
			relay.Lose(false)
		}
		waitReadmitted(t, p, m)
	}
	rotate(1, func() {})
	expectLocking(t, p)

	// A real step counts, even if the address led to a later clock before.
	rotate(0, func() { clocks[0].Step(30 * time.Second) })
	says(t, p, addrs[1], "clock stepped")
}
