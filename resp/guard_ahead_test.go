package resp

import (
	"io"
	"net"
	"strconv"
	"strings"
	"testing"

	"redlock-proxy/internal/testenv"
)

// guardOverTCP returns an authenticated guard and its client.
func guardOverTCP(t *testing.T, l Limits) (*Guard, net.Conn) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	client, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	conn, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = client.Close(), conn.Close() })
	g := NewGuard(conn, l)
	g.Authenticated()
	return g, client
}

func TestInputThatIsReadAheadIsCountedAndKeepsItsOrder(t *testing.T) {
	g, client := guardOverTCP(t, Limits{Held: func(int) {}})
	var sent strings.Builder
	for i := range 10_000 {
		sent.WriteString(array("ECHO", strconv.Itoa(i)))
	}
	go func() {
		_, _ = io.WriteString(client, sent.String())
		_ = client.Close()
	}()
	var err error
	for err == nil {
		err = g.ReadAhead()
	}
	if err != io.EOF || g.Held() < sent.Len() {
		t.Fatalf("counted %d of %d bytes; error: %v", g.Held(), sent.Len(), err)
	}
	if got, err := io.ReadAll(g); string(got) != sent.String() || g.Held() != 0 {
		t.Errorf("read %d of %d bytes, and %d are still counted; error: %v", len(got), sent.Len(), g.Held(), err)
	}
}

func TestCommandTimeoutDoesNotOutliveItsCommand(t *testing.T) {
	g, client := guardOverTCP(t, Limits{CommandTimeout: testenv.HangTimeout})
	g.clock.own = longAgo // as after a command that arrived in pieces and then ran for long
	_ = g.setDeadline()
	_, _ = io.WriteString(client, array("PING"))
	if _, err := g.ReadCommands(); err != nil {
		t.Error(err)
	}
}

func TestArgumentsAreCountedAsTheyArrive(t *testing.T) {
	const n = 100_000
	g, client := guardOverTCP(t, Limits{Held: func(int) {}})
	go func() {
		_, _ = io.WriteString(client, "*1000000\r\n"+strings.Repeat("$0\r\n\r\n", n))
		_ = client.Close()
	}()
	if _, err := g.ReadCommands(); err != io.EOF || g.Held() < n*parsingCost || g.Held() > 2*n*parsingCost {
		t.Errorf("counted %d bytes for %d arguments; error: %v", g.Held(), n, err)
	}
}
