package discovery

import (
	"bufio"
	"context"
	"io"
	"net"
	"sync"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
)

// standby returns a monitor that does not tick, and is linked to a leader at the given address.
func standby(t *testing.T, leader string) *Monitor {
	m := New(Config{SentinelAddr: "standby:1"})
	m.view.Store(&View{Self: m.election.self, Leader: Heartbeat{ID: "leader", Sentinel: leader}})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { m.linkLeaders(ctx) })
	t.Cleanup(func() { cancel(); running.Wait() })
	return m
}

// acceptProbe returns the next connection when its first probe has arrived.
func acceptProbe(t *testing.T, ln net.Listener) net.Conn {
	t.Helper()
	conn, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if _, err := realredis.ReadReply(bufio.NewReader(conn)); err != nil {
		t.Fatal(err)
	}
	return conn
}

func TestLeaderIsDisconnectedWhileAWorkingLinkIsBroken(t *testing.T) {
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	m := standby(t, ln.Addr().String())
	answer := func(conn net.Conn) { _, _ = io.WriteString(conn, "$2\r\n{}\r\n") }

	_ = acceptProbe(t, ln).Close()
	link := acceptProbe(t, ln)
	if m.Disconnected(m.View()) {
		t.Error("a leader that was never reachable is disconnected")
	}
	answer(link)
	_ = link.Close()
	link = acceptProbe(t, ln)
	later, replaced := *m.View(), *m.View()
	later.Self.Seq, replaced.Leader.ID = 2*downAfter, "next"
	if !m.Disconnected(m.View()) || m.Disconnected(&later) || m.Disconnected(&replaced) {
		t.Errorf("disconnected: now %v, after a failover's time %v, the next leader %v; want only now",
			m.Disconnected(m.View()), m.Disconnected(&later), m.Disconnected(&replaced))
	}
	answer(link)
	realredis.Await(t, "the leader is connected again", func() bool { return !m.Disconnected(m.View()) })
}
