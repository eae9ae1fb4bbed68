package proxy

import (
	"testing"
	"time"

	"redlock-proxy/internal/timing"
)

func TestAcquireIsDroppedIfItsClientLeavesAtTheGate(t *testing.T) {
	const dropped = "-NOQUORUM the masters were busy and this connection closed while queued; nothing was changed"
	q, _, addr := serveGated(t, Config{})
	var conns []*testConn
	for _, command := range []string{
		"DEL released", "SET k v NX PX 9000", "REDLOCK LOCK k v 9000",
		`EVAL "if redis.call('exists', KEYS[1]) == 0 then redis.call('hincrby', KEYS[1], ARGV[1], 1) redis.call('pexpire', KEYS[1], 9000) end" 1 k owner`,
	} {
		c := dial(t, addr)
		c.send(command)
		if err := c.CloseWrite(); err != nil {
			t.Fatal(err)
		}
		conns = append(conns, c)
	}
	awaitAtGate(t, len(conns))
	time.Sleep(timing.For(0).ClientPatience())
	q.gate.Unreserve(1)
	for _, c := range conns[1:] {
		c.want(dropped)
	}
	done(q.take(1)[0])
}
