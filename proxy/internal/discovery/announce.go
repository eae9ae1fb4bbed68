package discovery

import (
	"context"
	"net"
	"time"
)

// Announced returns the address to give out for a listener. It calls host only if
// the listener is bound to every interface.
func Announced(listening string, host func() string) string {
	bound, port := Split(listening)
	if net.ParseIP(bound).IsUnspecified() {
		return net.JoinHostPort(host(), port)
	}
	return listening
}

// OwnHost returns the address by which other hosts probably reach this one: that of
// the route to a remote master, or else of the first external interface.
func OwnHost(ctx context.Context, masters []string) string {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // both attempts of a default resolver
	defer cancel()
	for _, master := range masters {
		if ip := routeTo(ctx, master); ip.IsGlobalUnicast() {
			return ip.String()
		}
	}
	addrs, _ := net.InterfaceAddrs() // on failure, fall back to loopback
	for _, addr := range addrs {
		if network, ok := addr.(*net.IPNet); ok && network.IP.IsGlobalUnicast() {
			return network.IP.String()
		}
	}
	return "127.0.0.1"
}

// routeTo returns the source address for a destination, or nil. Connecting a UDP socket
// sends nothing, so the destination may be down.
func routeTo(ctx context.Context, addr string) net.IP {
	conn, err := new(net.Dialer).DialContext(ctx, "udp", addr)
	if err != nil {
		return nil
	}
	defer func() { _ = conn.Close() }()
	return conn.LocalAddr().(*net.UDPAddr).IP
}
