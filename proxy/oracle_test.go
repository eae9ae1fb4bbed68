package proxy

import (
	"bufio"
	"io"
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/oracle"
	"redlock-proxy/internal/testenv/realredis"
)

// identify returns the kind of the real server at addr.
func identify(t *testing.T, addr string) oracle.Server {
	t.Helper()
	conn := realredis.Dial(t, addr, 2)
	defer func() { _ = conn.Close() }()
	conn.Do([]string{"AUTH", "secret"}) // fails if the server needs no password
	return oracle.Identify(t, conn)
}

// afterHello drops the first of some raw replies, because the reply to HELLO describes the server and the connection.
func afterHello(t *testing.T, replies string) string {
	t.Helper()
	r := bufio.NewReader(strings.NewReader(replies))
	if hello, err := realredis.ReadReply(r); err != nil || !strings.Contains(hello, "\r\nmodules\r\n") {
		t.Fatalf("got %.200q, %v; want the reply to HELLO", hello, err)
	}
	rest, _ := io.ReadAll(r) // a string has no read errors
	return string(rest)
}

// commandDiffersOn reports whether a server is known to answer a command unlike the proxy.
func commandDiffersOn(server oracle.Server, line string) bool {
	switch line {
	case "WAITAOF 0 0 0":
		return !server.Before(7, 2) // the proxy has this command only with a data backend
	case "CLIENT LIST ID 0":
		return server.Valkey // it rejects an ID that no client can have
	}
	return false
}

// transactionDiffersOn is commandDiffersOn for an entry of transactionScripts.
func transactionDiffersOn(server oracle.Server, name string) bool {
	// Valkey 9 aborts the transaction after these errors.
	return server.Valkey && (name == "nested MULTI" || name == "WATCH inside MULTI")
}
