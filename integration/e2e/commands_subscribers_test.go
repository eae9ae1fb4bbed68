package e2e

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// addSubscribers connects one subscriber to each proxy in the list.
func addSubscribers(t *testing.T, command, channel string, proxies ...*harness.Proxy) (conns []*harness.Conn) {
	t.Helper()
	for _, p := range proxies {
		c := dial(t, p.Addr)
		expect(t, c, fmt.Sprintf("[%q %q :1]", command, channel), command, channel)
		conns = append(conns, c)
	}
	return conns
}

func expectSubscribers(t *testing.T, channel string, want int, proxies ...*harness.Proxy) {
	t.Helper()
	for _, p := range proxies {
		expect(t, dial(t, p.Addr), fmt.Sprintf("[%q :%d]", channel, want), "PUBSUB", "NUMSUB", channel)
	}
}

func expectMessage(t *testing.T, channel, payload string, subscribers []*harness.Conn) {
	t.Helper()
	for _, c := range subscribers {
		if got, err := c.Read(); got != fmt.Sprintf(`["message" %q %q]`, channel, payload) {
			t.Fatalf("got %s, %v, want the message %s", got, err, payload)
		}
	}
}

// checkSubscribers leaves two subscribers on each proxy.
func checkSubscribers(t *testing.T, channel string, a, b *harness.Proxy) {
	t.Helper()
	c, subscribers := dial(t, b.Addr), addSubscribers(t, "subscribe", channel, a, a, a)
	expect(t, c, fmt.Sprintf("[%q]", channel), "PUBSUB", "CHANNELS", "*"+channel)
	expect(t, c, ":3", "PUBLISH", channel, "hello")
	expectMessage(t, channel, "hello", subscribers)
	addSubscribers(t, "subscribe", channel, b, b)
	expectSubscribers(t, channel, 5, a, b)
	on(t, subscribers[0], "UNSUBSCRIBE")
	awaitReplyWith(t, c, " :4]", "PUBSUB", "NUMSUB", channel)
}

func TestSubscribersAreCountedAcrossProxies(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 3)
	a, b := startProxy(t, m), startProxy(t, m)
	checkSubscribers(t, "jobs", a, b)
	expect(t, dial(t, b.Addr), `["jobs"]`, "PUBSUB", "CHANNELS")
	expect(t, dial(t, b.Addr), "[]", "PUBSUB", "SHARDCHANNELS")
	expectPart(t, do(t, b.Addr, "SUBSCRIBE", "redlock-proxy:seat:x"), "are reserved")

	addSubscribers(t, "subscribe", "lock", a)
	if err := a.Suspend(); err != nil {
		t.Fatal(err)
	}
	m[0].Kill()
	addSubscribers(t, "subscribe", "lock", b)
	expectSubscribers(t, "lock", 2, b)
	a.Kill()
	awaitReplyWith(t, dial(t, b.Addr), " :1]", "PUBSUB", "NUMSUB", "lock")

	m[1].Kill()
	expectPart(t, do(t, b.Addr, "PUBSUB", "NUMSUB", "lock"), "-UNAVAILABLE NOQUORUM PUBSUB")
	expectPart(t, do(t, b.Addr, "PUBSUB", "CHANNELS"), "-UNAVAILABLE NOQUORUM PUBSUB")
	addSubscribers(t, "subscribe", "lock", b)
}

func TestSubscribersAreCountedWithADataBackend(t *testing.T) {
	t.Parallel()
	checkSubscribersWithBackend(t)
}

func TestSubscribersAreCountedOnOtherServers(t *testing.T) {
	for _, variable := range []string{"TEST_REDIS8_SERVER", "TEST_VALKEY9_SERVER"} {
		t.Run(variable, func(t *testing.T) {
			useServerFrom(t, variable)
			checkSubscribersWithBackend(t)
		})
	}
}

func checkSubscribersWithBackend(t *testing.T) {
	m, backend := startMasters(t, 3), startRedis(t)
	a, b := startProxy(t, m, dataBackendFlags(backend)...), startProxy(t, m, dataBackendFlags(backend)...)
	checkSubscribers(t, "lock:jobs", a, b)
	checkSubscribers(t, "news", a, b)

	c := dial(t, b.Addr)
	addSubscribers(t, "ssubscribe", "news", a, a, a)
	expect(t, c, `["news" :3]`, "PUBSUB", "SHARDNUMSUB", "news")
	expect(t, c, `["news"]`, "PUBSUB", "SHARDCHANNELS")
	expect(t, c, ":3", "SPUBLISH", "news", "hello")
	for _, channel := range []string{"direct", "lock:direct"} {
		on(t, dial(t, backend.Addr()), "SUBSCRIBE", channel)
		addSubscribers(t, "subscribe", channel, a)
		expectSubscribers(t, channel, 2, b)
	}

	backend.Kill()
	addSubscribers(t, "subscribe", "lock:later", a, a)
	expectSubscribers(t, "lock:later", 2, b)
	expectPart(t, do(t, b.Addr, "PUBSUB", "NUMSUB", "direct"), "-LOADING")
}

func TestDataBackendCountsOnlyItsOwnChannelsWithoutAQuorum(t *testing.T) {
	t.Parallel()
	m, flags := startMasters(t, 1), dataBackendFlags(startRedis(t))
	a, b := startProxy(t, m, flags...), startProxy(t, m, flags...)
	m[0].Kill()
	for _, p := range []*harness.Proxy{a, b} {
		expectPart(t, do(t, p.Addr, "PUBSUB", "NUMSUB", "lock:jobs"), "-UNAVAILABLE NOQUORUM")
	}
	checkSubscribers(t, "news", a, b)
}

// Release 0.5.0 documented the minimal ACL without +pubsub.
func TestSubscribersWithoutPermissionToCount(t *testing.T) {
	t.Parallel()
	login := []string{"--masters-username", "redlock", "--masters-password", "secret"}
	checkDenied := func(t *testing.T, a, b *harness.Proxy) {
		c, subscribers := dial(t, b.Addr), addSubscribers(t, "subscribe", "denied", a, b)
		expectPart(t, on(t, c, "PUBSUB", "NUMSUB", "denied"), "needs +pubsub")
		expect(t, c, `["denied" :0]`, "PUBSUB", "SHARDNUMSUB", "denied")
		expect(t, c, `["denied"]`, "PUBSUB", "CHANNELS", "d*")
		expectPart(t, on(t, c, "PUBLISH", "denied", "hello")[:1], ":")
		expectMessage(t, "denied", "hello", subscribers)
	}
	t.Run("masters", func(t *testing.T) {
		t.Parallel()
		m := startClosedMasters(t, " -pubsub")
		a, b := startProxy(t, m, login...), startProxy(t, m, login...)
		checkDenied(t, a, b)
		awaitFinding(t, b, wantedFinding{"permissions", "warning", m[0].Addr() + " denies PUBSUB", "Grant the permissions"})
		for _, r := range m {
			expect(t, dialOperator(t, r), "+OK", "ACL", "SETUSER", "redlock", "+pubsub")
		}
		expectSubscribers(t, "denied", 2, a, b)
	})
	t.Run("masters, then backend", func(t *testing.T) {
		t.Parallel()
		m, backend := startClosedMasters(t, " -pubsub"), startRedis(t)
		flags := slices.Concat(login, dataBackendFlags(backend))
		a, b := startProxy(t, m, flags...), startProxy(t, m, flags...)
		addSubscribers(t, "subscribe", "lock:jobs", a, a, b)
		expectSubscribers(t, "lock:jobs", 3, a, b)
		expect(t, dial(t, backend.Addr()), "+OK", "ACL", "SETUSER", "default", "-pubsub")
		checkDenied(t, a, b)
	})
	t.Run("backend channels", func(t *testing.T) {
		t.Parallel()
		m, backend := startMasters(t, 3), startRedis(t)
		expect(t, dial(t, backend.Addr()), "+OK", "ACL", "SETUSER", "default", "resetchannels", "&news")
		a, b := startProxy(t, m, dataBackendFlags(backend)...), startProxy(t, m, dataBackendFlags(backend)...)
		addSubscribers(t, "subscribe", "news", a, a, b)
		expectSubscribers(t, "news", 3, a, b)
	})
}

func TestSubscribersAreCountedBesideTheLastRelease(t *testing.T) {
	tier.Set(t, tier.Variants)
	t.Parallel()
	m := startMasters(t, 3)
	old, p := startReady(t, releasedBinary(t, harness.LastRelease), m), startProxy(t, m)
	checkSubscribers(t, "jobs", old, p)
	checkSubscribers(t, "news", p, old)
}

func TestReleaseWakesShardSubscribersOfTheLastRelease(t *testing.T) {
	t.Parallel()
	m, flags := startMasters(t, 3), dataBackendFlags(startRedis(t))
	old, p := startReady(t, releasedBinary(t, harness.LastRelease), m, flags...), startProxy(t, m, flags...)
	waiter, holder := addSubscribers(t, "ssubscribe", "freed", old)[0], dial(t, p.Addr)
	expect(t, holder, ":1", "HSET", "lock:a", "owner", "t")
	expect(t, holder, ":1", "EVAL", "redis.call('spublish','freed','a') return redis.call('hdel',KEYS[1],'owner')", "1", "lock:a")
	if got, err := waiter.Read(); got != `["smessage" "freed" "a"]` {
		t.Errorf("got %s, %v, want the message", got, err)
	}
}

func TestSubscribersAreCountedWhileAMasterIsReplaced(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 4)
	before, during := startProxy(t, m[:3]), startProxy(t, m)
	addSubscribers(t, "subscribe", "jobs", before, before, during)
	expectSubscribers(t, "jobs", 3, before, during)
	m[0].Kill()
	expectSubscribers(t, "jobs", 3, before, during)
	for _, r := range m[1:3] {
		waitVoting(t, during, r)
	}
	change(t, during.Addr, "REPLACE", m[0].Addr(), m[3].Addr())
	after := startProxy(t, m[1:])
	addSubscribers(t, "subscribe", "jobs", after, after)
	expectSubscribers(t, "jobs", 5, before, during, after)
}

// Two starts at random are within 100 of each other once in five million runs.
func TestClientIDsDifferBetweenProxies(t *testing.T) {
	t.Parallel()
	m := startMasters(t, 1)
	var ids [2]int64
	for i := range ids {
		var err error
		if ids[i], err = strconv.ParseInt(strings.TrimPrefix(do(t, startProxy(t, m).Addr, "CLIENT", "ID"), ":"), 10, 32); err != nil {
			t.Fatal(err)
		}
	}
	if max(ids[0], ids[1])-min(ids[0], ids[1]) < 100 {
		t.Errorf("got IDs %v, want separate ranges", ids)
	}
}
