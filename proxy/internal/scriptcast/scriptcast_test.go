package scriptcast

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/pubsub"
)

func openBus(t *testing.T, master *realredis.Server) *pubsub.Bus {
	start := time.Now()
	bus := pubsub.Open([]dial.Addr{{Address: master.Addr}}, time.Second, func() time.Duration { return time.Since(start) }, slog.New(slog.DiscardHandler))
	t.Cleanup(bus.Close)
	return bus
}

// awaitSubscriber returns when the subscriptions that subscribe makes are in force.
func awaitSubscriber(t *testing.T, master *realredis.Server, subscribe func()) {
	t.Helper()
	conn := realredis.Dial(t, master.Addr, 2)
	subscribers := func() string { return conn.Do([]string{"PUBSUB", "SHARDNUMSUB", catalogChannel})[0] }
	before := subscribers()
	subscribe()
	realredis.Await(t, "the proxy subscribes", func() bool { return subscribers() != before })
}

// join starts a proxy's Caster, and returns when it is subscribed.
func join(t *testing.T, master *realredis.Server, patience time.Duration, load func([]byte)) (c *Caster) {
	t.Helper()
	caches := Caches{Load: load, Flush: func() {}, Scope: func() string { return "own" }}
	awaitSubscriber(t, master, func() { c = New(t.Context(), openBus(t, master), patience, caches) })
	return c
}

func TestSendReturnsWhenEveryProxyHasTheScript(t *testing.T) {
	master := realredis.Run(t)
	var own, others atomic.Int64
	sender := join(t, master, time.Hour, func([]byte) { own.Add(1) })
	for range 2 {
		join(t, master, time.Hour, func(text []byte) { others.Add(int64(len(text))) })
	}
	sender.Load([]byte(strings.Repeat("x", MaxScript+1)))()
	sender.Load([]byte(strings.Repeat("x", MaxScript)))()
	if got := others.Load(); got != 2*MaxScript || own.Load() != 2 {
		t.Errorf("the others loaded %d bytes and the sender %d scripts, want %d and 2", got, own.Load(), 2*MaxScript)
	}
}

func TestAHungProxyIsAwaitedOnlyOnce(t *testing.T) {
	master := realredis.Run(t)
	hung, resume := context.WithCancel(t.Context())
	defer resume()
	join(t, master, time.Hour, func([]byte) { <-hung.Done() })
	sender := join(t, master, 50*time.Millisecond, func([]byte) {})
	sender.fetchDue.Store(true) // a fetch would read patience while the test changes it
	sender.Load([]byte("first"))()
	awaitIdle(sender)

	sender.patience = time.Hour // the test times out if Send waits
	sender.Load([]byte("second"))()
	resume()
	awaitIdle(sender)
	if got := sender.awaited.Load(); got != everyone {
		t.Errorf("after the recovery Send waits for %d proxies, want all", got)
	}
}

// awaitIdle returns when no script is in flight.
func awaitIdle(c *Caster) {
	for range maxInFlight {
		c.inFlight <- struct{}{}
	}
	for range maxInFlight {
		<-c.inFlight
	}
}
