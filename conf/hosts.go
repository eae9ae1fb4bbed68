package conf

import (
	"net"
	"net/netip"
	"regexp"
	"strings"
)

// hostName allows underscores, which compose service names contain.
var hostName = regexp.MustCompile(`^\w[\w-]{0,62}(\.\w[\w-]{0,62})*\.?$`)

// validHost reports whether s is an IP address or a possible host name. A name of
// only digits and dots is a stray port or a mistyped address.
func validHost(s string) bool {
	if _, err := netip.ParseAddr(s); err == nil {
		return true
	}
	return len(s) <= 254 && hostName.MatchString(s) && strings.Trim(s, "0123456789.") != ""
}

// onListenHost completes a bare port with the host of the listen address.
func (p *parser) onListenHost(s string) string {
	if s == "" || strings.Trim(s, "0123456789") != "" {
		return s
	}
	host, _, err := net.SplitHostPort(p.Listen)
	if err != nil {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, s)
}

// orPort lets an address option take a bare port.
func (p *parser) orPort(set func(string) error) func(string) error {
	return func(s string) error { return set(p.onListenHost(s)) }
}

// setListen reads --listen. A bare port keeps the host of REDLOCK_LISTEN, so that
// the proxy stays reachable in an image that sets it to every interface.
func (p *parser) setListen(s string) error {
	set := parsed(&p.Listen, addressOrOff)
	_ = set(unquote(p.option("listen").overridden)) // an overridden variable need not be valid
	return set(p.onListenHost(s))
}
