package e2e

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

func setFull(t *testing.T, full bool, servers ...*harness.Redis) {
	t.Helper()
	for _, r := range servers {
		expect(t, dial(t, r.Addr()), "+OK", "CONFIG", "SET", "maxmemory", map[bool]string{true: "1", false: "0"}[full])
	}
}

// closingError answers a command that may have run, before the proxy disconnects its client.
const closingError = "-ERR redlock-proxy is closing this connection; the outcome of the command is unknown"

func expectDisconnect(t *testing.T, c *harness.Conn) {
	t.Helper()
	if got, err := c.Read(); !errors.Is(err, io.EOF) {
		t.Fatalf("got %s, %v, want a disconnect", got, err)
	}
}

func awaitNoRefusals(t *testing.T, p *harness.Proxy) {
	t.Helper()
	eventually(t, soon, func() error {
		if summary := summaryOf(t, p); strings.Contains(summary, "Subscriptions are refused") {
			return errors.New(summary)
		}
		return nil
	})
}

// Older servers accept subscriptions at their maxmemory.
func TestSubscriptionsRefusedByFullServers(t *testing.T) {
	useServerFrom(t, "TEST_REDIS8_SERVER")
	t.Run("masters", func(t *testing.T) {
		t.Parallel()
		m := startMasters(t, 3)
		checkHovering(t, "jobs", startProxy(t, m), startProxy(t, m), m...)
	})
	t.Run("data backend", func(t *testing.T) {
		t.Parallel()
		m, backend := startMasters(t, 3), startRedis(t)
		checkHovering(t, "news", startProxy(t, m, dataBackendFlags(backend)...), startProxy(t, m, dataBackendFlags(backend)...), backend)
	})
	t.Run("either side works alone", func(t *testing.T) {
		t.Parallel()
		m, backend := startMasters(t, 3), startRedis(t)
		p := startProxy(t, m, dataBackendFlags(backend)...)
		setFull(t, true, backend)
		lock := addSubscribers(t, "subscribe", "lock:a", p)
		setFull(t, false, backend)
		awaitNoRefusals(t, p)
		setFull(t, true, m...)
		news := addSubscribers(t, "subscribe", "news", p)
		expect(t, dial(t, p.Addr), ":1", "PUBLISH", "news", "hello")
		expectMessage(t, "news", "hello", news)
		setFull(t, false, m...)
		expectDisconnect(t, news[0]) // it may have missed a lock script's message
		expect(t, dial(t, p.Addr), ":1", "PUBLISH", "lock:a", "hello")
		expectMessage(t, "lock:a", "hello", lock)
	})
	t.Run("status", func(t *testing.T) {
		t.Parallel()
		backend := startRedis(t)
		p := startProxy(t, startMasters(t, 3), dataBackendFlags(backend)...)
		setFull(t, true, backend)
		expectPart(t, do(t, p.Addr, "SUBSCRIBE", "news"), "subscription refused by "+backend.Addr())
		awaitFinding(t, p, wantedFinding{"subscriptions", "warning", "Subscriptions are refused by " + backend.Addr() + " (OOM).", "raise maxmemory"})
		setFull(t, false, backend)
		awaitResolved(t, p, "subscriptions")
	})
	t.Run("a proxy starts meanwhile", func(t *testing.T) {
		t.Parallel()
		m := startMasters(t, 3)
		a := startProxy(t, m)
		setFull(t, true, m...)
		b := startUnreadyProxy(t, m.addrs())
		awaitReplyWith(t, dial(t, b.Addr), m[2].Addr()+" (OOM)", "REDLOCK", "STATUS")
		setFull(t, false, m...)
		awaitNoRefusals(t, b)
		noError(t, b.WaitReady(soon))
		checkSubscribers(t, "jobs", b, a)
		sha := strings.Trim(do(t, a.Addr, "SCRIPT", "LOAD", "return 7"), `"`)
		awaitReplyWith(t, dial(t, b.Addr), ":7", "EVALSHA", sha, "0")
	})
}

// checkHovering fills servers and frees them several times. Confirmed subscribers must hear every message.
func checkHovering(t *testing.T, channel string, a, b *harness.Proxy, servers ...*harness.Redis) {
	t.Helper()
	subscribers, publisher := addSubscribers(t, "subscribe", channel, a), dial(t, b.Addr)
	for round := range 5 {
		setFull(t, true, servers...)
		c, other := dial(t, a.Addr), fmt.Sprint(channel, round)
		expectPart(t, on(t, c, "SUBSCRIBE", channel), "-OOM ")
		expectPart(t, on(t, c, "PSUBSCRIBE", other+"*"), "-OOM ")
		c.Queue("SUBSCRIBE", other)
		c.Queue("SUBSCRIBE", other)
		noError(t, c.Flush())
		for range 2 {
			reply, _ := c.Read()
			expectPart(t, reply, "-OOM ")
		}
		expect(t, c, "+PONG", "PING") // it has no subscription
		expectPart(t, on(t, subscribers[0], "SUBSCRIBE", other), "-OOM ")
		expectPart(t, on(t, publisher, "PUBLISH", channel, "full")[:1], ":")
		expectMessage(t, channel, "full", subscribers)
		awaitReplyWith(t, dial(t, a.Addr), servers[0].Addr()+" (OOM)", "REDLOCK", "STATUS")

		setFull(t, false, servers...)
		expect(t, c, fmt.Sprintf(`["subscribe" %q :1]`, channel), "SUBSCRIBE", channel)
		subscribers = append(subscribers, c)
		expectSubscribers(t, channel, len(subscribers), a, b)
		expectSubscribers(t, other, 0, a, b)
	}
	awaitNoRefusals(t, a)
}

func TestDeniedSubscriptionWorksOncePermitted(t *testing.T) {
	t.Parallel()
	m := startClosedMasters(t, " -subscribe")
	a, b := startProxy(t, m, masterLogin...), startProxy(t, m, masterLogin...)
	c := dial(t, a.Addr)
	expectPart(t, on(t, c, "SUBSCRIBE", "jobs"), "-NOPERM ")
	setMasterRule(t, m, "+subscribe")
	expect(t, c, `["subscribe" "jobs" :1]`, "SUBSCRIBE", "jobs")
	expect(t, dial(t, b.Addr), ":1", "PUBLISH", "jobs", "hello")
	expectMessage(t, "jobs", "hello", []*harness.Conn{c})
}
