package data

import (
	"cmp"
	"context"
	"net"
	"regexp"
	"slices"
	"strings"

	"redlock-proxy/internal/dial"
)

// reachParameters are the server's parameters that can keep the proxy from connecting.
var reachParameters = []string{"requirepass", "protected-mode", "bind", "port", "tls-port", "tls-auth-clients"}

// reach is how the server sees the proxy's connections.
type reach struct {
	dial.Addr
	host, port  string // its own end; both are empty for a Unix socket
	remote      bool   // protected mode applies to them
	defaultOpen bool   // its default user has no password
}

// CutsOff returns the parameter of a CONFIG SET whose value would keep the proxy from connecting,
// or "". It may ask the server.
func CutsOff(ctx context.Context, r *Redis, pairs [][]byte) string {
	var seen *reach
	for ; len(pairs) > 1; pairs = pairs[2:] {
		name := strings.ToLower(string(pairs[0]))
		if !slices.Contains(reachParameters, name) {
			continue
		}
		if seen == nil {
			seen = r.configuredReach()
			_ = withConn(ctx, r.openTracked, seen.ask) // otherwise the configuration must do
		}
		if seen.endsWith(name, string(pairs[1])) {
			return name
		}
	}
	return ""
}

func (r *Redis) configuredReach() *reach {
	v := &reach{Addr: r.cfg.Addr}
	if v.CurrentPassword != nil {
		v.Password = v.CurrentPassword()
	}
	if !strings.HasPrefix(r.Address(), "unix://") {
		v.host, v.port, _ = net.SplitHostPort(strings.Replace(r.Address(), "localhost:", "127.0.0.1:", 1))
		v.remote = !net.ParseIP(v.host).IsLoopback()
	}
	v.defaultOpen = v.Password == "" || cmp.Or(v.Username, "default") != "default"
	return v
}

var clientAddresses = regexp.MustCompile(` addr=(\S+) laddr=(\S+)`)

// ask corrects the configured view, because a name or NAT hides the addresses.
func (v *reach) ask(c *dial.Conn) error {
	info, err := query(c, dial.Timeout, "CLIENT", "INFO")
	if m := clientAddresses.FindStringSubmatch(info.Text); m != nil && v.port != "" {
		peer, _, _ := net.SplitHostPort(m[1])
		v.host, v.port, _ = net.SplitHostPort(m[2])
		v.remote = !net.ParseIP(peer).IsLoopback()
	}
	if user, err := require(c, "ACL", "GETUSER", "default"); err == nil {
		v.defaultOpen = strings.Contains(user.String(), "nopass")
	}
	return err
}

// endsWith reports whether the proxy cannot connect once a parameter has a value.
func (v *reach) endsWith(name, value string) bool {
	switch yes := strings.EqualFold(value, "yes"); {
	case name == "requirepass" && value == "": // AUTH then needs a user name, and protected mode may apply
		return v.Password != "" && (v.remote || v.Username == "")
	case name == "requirepass":
		return value != v.Password && (v.Password == "" || cmp.Or(v.Username, "default") == "default")
	case name == "protected-mode":
		return yes && v.remote && v.defaultOpen
	case name == "tls-auth-clients":
		return yes && v.TLS != nil && len(v.TLS().Certificates) == 0
	case name == "bind":
		return v.port != "" && !slices.ContainsFunc(strings.Fields(value), v.isBoundBy)
	}
	return v.port != "" && (name == "tls-port") == (v.TLS != nil) && value != v.port
}

func (v *reach) isBoundBy(address string) bool {
	wildcards := []string{"*", "0.0.0.0"}
	if strings.Contains(v.host, ":") {
		wildcards = []string{"::*", "::"}
	}
	return slices.Contains(append(wildcards, v.host), strings.TrimPrefix(address, "-"))
}
