package proxy

import (
	"io"
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/masters"
)

func TestOnlySubscribersAreDisconnectedAfterAGap(t *testing.T) {
	var addrs []masters.Addr
	var servers []*realredis.Server
	for range 3 {
		server := realredis.Run(t)
		addrs, servers = append(addrs, masters.Addr{Address: server.Addr}), append(servers, server)
	}
	a, b := twoProxies(t, addrs)
	subscribers := []*talker{talk(t, a, "SUBSCRIBE jobs"), talk(t, a, "HELLO 3", "PSUBSCRIBE j*")}
	other := talk(t, b)
	if got := other.say("SET lock holder NX PX 60000"); got != "+OK\r\n" {
		t.Fatalf("SET: got %q, want OK", got)
	}
	popper, waiter := talk(t, a), talk(t, a)
	popper.send("BLPOP list 0")
	waiter.send("REDLOCK LOCK lock waiter 60000 WAIT 30000")
	onAll(t, addrs, "PUBSUB NUMPAT", ":1\r\n")

	for _, server := range servers {
		server.Must("CLIENT KILL TYPE pubsub")
	}
	// The waiters' notifications fall into the gap.
	other.say("RPUSH list element")
	other.say("DEL lock")

	for i, c := range subscribers {
		if rest, err := io.ReadAll(c.conn); err != nil || len(rest) > 0 {
			t.Errorf("subscriber %d: got %q, %v; want a closed connection", i, rest, err)
		}
	}
	if got := popper.read(); !strings.HasSuffix(got, "\r\nelement\r\n") {
		t.Errorf("BLPOP: got %q, want the element", got)
	}
	if got := waiter.read(); got[0] != ':' {
		t.Errorf("REDLOCK LOCK WAIT: got %q, want a fencing token", got)
	}
}
