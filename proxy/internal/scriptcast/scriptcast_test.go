package scriptcast

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"redlock-proxy/redlock/dial"
	"redlock-proxy/redlock/pubsub"
	"redlock-proxy/resp/realredis"
)

// join starts a proxy's Caster, and returns when it is subscribed.
func join(t *testing.T, master *realredis.Server, patience time.Duration, load func([]byte)) *Caster {
	t.Helper()
	start := time.Now()
	bus := pubsub.Open([]dial.Addr{{Address: master.Addr}}, time.Second, func() time.Duration { return time.Since(start) }, slog.New(slog.DiscardHandler))
	t.Cleanup(bus.Close)
	conn := realredis.Dial(t, master.Addr, 2)
	subscribers := func() string { return conn.Do([]string{"PUBSUB", "SHARDNUMSUB", channel})[0] }
	before := subscribers()
	c := New(bus, patience, load)
	realredis.Await(t, "the proxy subscribes", func() bool { return subscribers() != before })
	return c
}

func TestSendReturnsWhenEveryProxyHasTheScript(t *testing.T) {
	master := realredis.Run(t)
	var own, others atomic.Int64
	sender := join(t, master, time.Hour, func([]byte) { own.Add(1) })
	for range 2 {
		join(t, master, time.Hour, func(text []byte) { others.Add(int64(len(text))) })
	}
	sender.Send([]byte(strings.Repeat("x", MaxScript+1)))
	sender.Send([]byte(strings.Repeat("x", MaxScript)))
	if got := others.Load(); got != 2*MaxScript || own.Load() != 0 {
		t.Errorf("the others loaded %d bytes and the sender %d scripts, want %d and 0", got, own.Load(), 2*MaxScript)
	}
}

func TestAHungProxyIsAwaitedOnlyOnce(t *testing.T) {
	master := realredis.Run(t)
	hung, resume := context.WithCancel(t.Context())
	defer resume()
	join(t, master, time.Hour, func([]byte) { <-hung.Done() })
	sender := join(t, master, 50*time.Millisecond, func([]byte) {})
	sender.Send([]byte("first"))
	awaitIdle(sender)

	sender.patience = time.Hour // the test times out if Send waits
	sender.Send([]byte("second"))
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
