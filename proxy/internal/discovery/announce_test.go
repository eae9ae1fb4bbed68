package discovery

import (
	"net"
	"slices"
	"testing"
)

// A master on the proxy's own host must not make it announce the loopback address.
func TestOwnHostWithLocalMaster(t *testing.T) {
	master, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = master.Close() }()
	if ip := routeTo(t.Context(), master.Addr().String()); !ip.IsLoopback() {
		t.Errorf("source address for a local master: got %v, want loopback", ip)
	}
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	networked := slices.ContainsFunc(addrs, func(a net.Addr) bool { return a.(*net.IPNet).IP.IsGlobalUnicast() })
	if got := net.ParseIP(OwnHost(t.Context(), []string{master.Addr().String()})); got == nil || got.IsLoopback() == networked {
		t.Errorf("got %v with the interfaces %v", got, addrs)
	}
}
