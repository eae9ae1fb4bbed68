package conf

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
)

// Announce tells where the proxy listens, what the masters are and what to
// try: a readable block on w where the log is text, one record where it is
// JSON. Warnings go to the log. The ports are those of the addresses listened
// on, without TLS, with it, and for the status; each may be empty.
func (c *Config) Announce(w io.Writer, log *slog.Logger, version, plain, secure, status string) {
	plain, secure, status = onHostOf(c.Listen, plain), onHostOf(c.TLSListen, secure), onHostOf(c.MetricsAddr, status)
	if c.LogFormat == "json" {
		log.Info("listening", "version", version, "address", plain, "tls_address", secure, "unixsocket", c.UnixSocket, "masters", c.masterNames(),
			"quorum", c.quorum(), "op_timeout", c.OpTimeout.String(), "metrics", status)
	} else if log.Enabled(context.Background(), slog.LevelInfo) {
		fmt.Fprint(w, c.block(version, plain, secure, status))
	}
	for _, warning := range c.Warnings {
		log.Warn(warning)
	}
}

// onHostOf is the address listened on, with the host that was asked for: the
// system's word for 0.0.0.0 is [::].
func onHostOf(asked, listening string) string {
	if listening == "" {
		return ""
	}
	host, _, _ := net.SplitHostPort(asked)
	_, port, _ := net.SplitHostPort(listening)
	return net.JoinHostPort(host, port)
}

func (c *Config) block(version, plain, secure, status string) string {
	var b strings.Builder
	line := func(name, format string, args ...any) {
		fmt.Fprintf(&b, "  %-9s %s\n", name, fmt.Sprintf(format, args...))
	}
	fmt.Fprintf(&b, "redlock-proxy %s\n", version)
	if plain != "" {
		line("listening", "%s%s", plain, c.access(plain, false))
	}
	if secure != "" {
		line("listening", "%s with TLS%s", secure, c.access(secure, c.ClientCertificates))
	}
	if c.UnixSocket != "" {
		line("listening", "%s%s", c.UnixSocket, c.access("localhost:0", false))
	}
	if len(c.Masters) > 0 {
		line("masters", "%s", strings.Join(c.masterNames(), ", "))
	} else {
		line("masters", "%d embedded, in this process's memory: locks are lost when it stops", c.size())
		line("", "(for production: --masters host:port,host:port,host:port)")
	}
	if c.Data != nil {
		line("data", "%s, for non-lock keys; lock keys: %s", c.Data.Address, cmp.Or(strings.Join(c.LockKeys, ", "), "none (set --lock-keys)"))
		if len(c.DataKeys) > 0 {
			line("", "except: %s", strings.Join(c.DataKeys, ", "))
		}
	}
	if len(c.Masters) > 0 { // the masters' records, not --masters, say who is a member
		line("quorum", "a majority of the members, operation timeout %v", c.OpTimeout)
	} else {
		line("quorum", "%d of %d, operation timeout %v", c.quorum(), c.size(), c.OpTimeout)
	}
	switch {
	case status == "":
		line("status", "%s redlock status; for a page in the browser: --metrics-addr host:port", c.redisCLI(plain, secure))
	case c.StatusPage:
		line("status", "http://%s/ in a browser, /metrics, /healthz, /readyz", reachable(status))
	default:
		line("status", "http://%s/ /metrics, /healthz, /readyz", reachable(status))
	}
	if c.Data == nil { // otherwise the key would need to match --lock-keys
		line("try", "%s set my-lock token NX PX 30000", c.redisCLI(plain, secure))
	}
	return b.String()
}

// access says who gets in.
func (c *Config) access(address string, certificate bool) string {
	switch {
	case certificate && (c.RequirePass != "" || c.ACLFile != ""):
		return ", with a certificate and a password"
	case certificate:
		return ", with a certificate"
	case c.ACLFile != "":
		return ", for the users in " + c.ACLFile
	case c.RequirePass != "":
		return ", with a password"
	case c.ProtectedMode && !loopback(address):
		return ", for this machine only until a password is set (protected mode)"
	}
	return ""
}

func (c *Config) masterNames() []string {
	if len(c.Masters) == 0 {
		return []string{"embedded"}
	}
	var names []string
	for _, m := range c.Masters {
		name := m.Address
		if m.TLS != nil {
			name += " (TLS)"
		}
		names = append(names, name)
	}
	return names
}

func (c *Config) size() int {
	if len(c.Masters) > 0 {
		return len(c.Masters)
	}
	return cmp.Or(c.EmbeddedMasters, EmbeddedMasters)
}

func (c *Config) quorum() int { return c.size()/2 + 1 }

// redisCLI is the command that reaches the proxy from this machine.
func (c *Config) redisCLI(plain, secure string) string {
	command, address := "redis-cli", plain
	if plain == "" {
		command, address = "redis-cli --tls", secure
	}
	host, port, _ := net.SplitHostPort(reachable(address))
	if host != "127.0.0.1" {
		command += " -h " + host
	}
	command += " -p " + port
	if address == "" {
		command = "redis-cli -s '" + strings.ReplaceAll(c.UnixSocket, "'", `'\''`) + "'"
	}
	switch {
	case c.ACLFile != "":
		command += " --user NAME"
	case c.User != "default":
		command += " --user " + c.User
	}
	if c.RequirePass != "" || c.ACLFile != "" {
		command += " --askpass"
	}
	return command
}
