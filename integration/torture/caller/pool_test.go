//go:build linux

package caller

import (
	"net"
	"testing"

	"redlock-proxy/integration/torture/ledger"
)

// startCloser starts a server that closes every connection.
func startCloser(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for c, err := listener.Accept(); err == nil; c, err = listener.Accept() {
			_ = c.Close()
		}
	}()
	return listener.Addr().String()
}

func TestOnlyAReplacedProxyMayCloseItsEarlyConnections(t *testing.T) {
	for replaced, want := range map[bool]string{true: ledger.Interrupted, false: closedByServer} {
		addr := startCloser(t)
		p := newPool([]string{addr, addr})
		p.Pause(0, func() {})
		early := make(chan string)
		p.Resume(0, func() bool {
			c := p.get(0)
			go func() { early <- c.receive() }()
			return replaced
		})
		if got := <-early; got != want {
			t.Errorf("replaced %t, connection from before the decision: got %q, want %q", replaced, got, want)
		}
		if got := p.get(0).receive(); got != closedByServer {
			t.Errorf("replaced %t, later connection: got %q, want %q", replaced, got, closedByServer)
		}
		p.close()
	}
}
