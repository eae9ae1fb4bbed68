//go:build linux

package stage

import (
	"io"
	"net"
	"sync/atomic"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// answer starts a server that sends its name, and then echoes its input.
func answer(t *testing.T, name string) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for c, err := listener.Accept(); err == nil; c, err = listener.Accept() {
			_, _ = io.WriteString(c, "*2\r\n+"+name+"\r\n")
			_, _ = io.Copy(c, c)
			_ = c.Close()
		}
	}()
	return listener.Addr().String()
}

func startGateway(t *testing.T) *Gateway {
	t.Helper()
	g, err := newGateway()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(g.Refuse)
	for proxy := range 2 {
		network, err := harness.StartRelay(answer(t, password(proxy)))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(network.Close)
		g.addRoute(proxy, network)
	}
	return g
}

func wantRouted(t *testing.T, g *Gateway, proxy int) {
	t.Helper()
	want := "[+" + password(proxy) + ` ["AUTH" "` + password(proxy) + `"]]`
	if got, err := harness.Do(g.Addr, "AUTH", password(proxy)); got != want {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}

func TestGatewayHoldsOnlyOneProxysTraffic(t *testing.T) {
	g := startGateway(t)
	resume := g.Hold(0)
	var resumed atomic.Bool
	go func() {
		for range 20 {
			wantRouted(t, g, 1)
		}
		resumed.Store(true)
		resume()
	}()
	if wantRouted(t, g, 0); !resumed.Load() {
		t.Error("got a reply over a held link")
	}
}

func TestGatewayRefusesUntilItListensAgain(t *testing.T) {
	g := startGateway(t)
	g.Refuse()
	if _, err := harness.Do(g.Addr, "AUTH", password(0)); err == nil {
		t.Error("got a reply, want a refused connection")
	}
	if err := g.Listen(); err != nil {
		t.Fatal(err)
	}
	wantRouted(t, g, 0)
}
