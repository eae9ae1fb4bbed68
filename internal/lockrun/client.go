//go:build linux || darwin

package lockrun

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/fault"
)

// client sends commands to one proxy, and moves on to the next one after an error. It is not safe
// for concurrent use.
type client struct {
	proxies []dial.Addr
	db      int
	name    string // of its connections, which REDLOCK LOCKS shows

	current int
	moved   *dial.Addr // where the current proxy has sent the client
	conn    *dial.Conn
	hurried bool // lookups were quick, so timeouts include them, and one bad name cannot delay a failover
}

// replyError is an error reply.
type replyError string

func (e replyError) Error() string { return string(e) }

// proxyError says which proxy failed.
type proxyError struct {
	address    string
	redirected bool // another proxy had named it
	cause      error
}

func (e *proxyError) Error() string { return e.address + ": " + e.cause.Error() }
func (e *proxyError) Unwrap() error { return e.cause }

func noReply(timeout time.Duration) error {
	return fmt.Errorf("no reply within %v", timeout.Round(time.Millisecond))
}

// monitor runs while a command waits for the proxy at addr. Its error ends the command.
type monitor func(ctx context.Context, addr *dial.Addr) error

const mostRedirects = 5

// do sends one command. After an error other than a reply, the command may have run.
func (c *client) do(ctx context.Context, timeout time.Duration, command ...string) (dial.Reply, error) {
	return c.doMonitored(ctx, timeout, nil, command)
}

func (c *client) doMonitored(ctx context.Context, timeout time.Duration, m monitor, command []string) (dial.Reply, error) {
	if c.hurried {
		limited, cancel := context.WithTimeoutCause(ctx, timeout, noReply(timeout))
		defer cancel()
		ctx = limited
	}
	for redirects := 0; ; redirects++ {
		addr := cmp.Or(c.moved, &c.proxies[c.current])
		attempt, end := context.WithCancelCause(ctx)
		if m != nil {
			go func() { end(m(attempt, addr)) }()
		}
		reply, err := c.exchange(attempt, timeout, addr, command)
		if c.conn != nil && errors.Is(err, os.ErrDeadlineExceeded) {
			err = noReply(timeout)
		}
		cause := context.Cause(attempt)
		end(nil)
		if err != nil || cause != nil {
			c.close()
		}
		if err == nil {
			return reply, nil
		}
		failed := &proxyError{addr.Address, c.moved != nil, cmp.Or(cause, err)}
		if c.moved = c.redirection(failed); c.moved == nil || redirects == mostRedirects {
			c.moved, c.current = nil, (c.current+1)%len(c.proxies)
			return dial.Reply{}, failed
		}
	}
}

// redirection returns the proxy that a MOVED reply names, or nil. Unless that has its own URL, it
// gets the settings of the current one.
func (c *client) redirection(err error) *dial.Addr {
	reply, _ := errors.AsType[replyError](err)
	words := strings.Fields(string(reply))
	if len(words) != 3 || words[0] != "MOVED" || !strings.Contains(words[2], ":") {
		return nil
	}
	colon := strings.LastIndexByte(words[2], ':') // an IPv6 address comes without brackets
	host, seed := strings.Trim(words[2][:colon], "[]"), c.proxies[c.current]
	target := seed
	target.Address = net.JoinHostPort(host, words[2][colon+1:])
	if i := slices.IndexFunc(c.proxies, func(a dial.Addr) bool { return a.Address == target.Address }); i >= 0 {
		return &c.proxies[i]
	}
	// Pods announce IP addresses, but their certificate names the service.
	if name, _, _ := net.SplitHostPort(seed.Address); seed.TLS != nil && net.ParseIP(host) != nil && net.ParseIP(name) == nil {
		target.TLS = func() *tls.Config {
			config := seed.TLS().Clone()
			config.ServerName = cmp.Or(config.ServerName, name)
			return config
		}
	}
	return &target
}

func (c *client) exchange(ctx context.Context, timeout time.Duration, addr *dial.Addr, command []string) (dial.Reply, error) {
	fresh := c.conn == nil
	if fresh {
		began := now()
		raw, err := dial.Open(ctx, addr)
		c.hurried = (c.hurried || now()-began < time.Second/2) && !errors.As(err, new(*net.DNSError))
		if err != nil {
			return dial.Reply{}, err
		}
		c.conn = &dial.Conn{Conn: raw}
	}
	conn := c.conn
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return dial.Reply{}, err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if fresh {
		if err := c.login(addr); err != nil {
			return dial.Reply{}, err
		}
	}
	replies, err := conn.Do(command)
	switch {
	case err != nil:
		return dial.Reply{}, err
	case replies[0].IsError():
		return dial.Reply{}, replyError(replies[0].Text)
	}
	return replies[0], nil
}

func (c *client) login(addr *dial.Addr) error {
	err := c.conn.Login(addr, c.db)
	if refusal, ok := errors.AsType[*dial.Refusal](err); ok {
		return replyError(refusal.Reply)
	} else if err != nil {
		return err
	}
	_, err = c.conn.Do([]string{"CLIENT", "SETNAME", c.name}) // the user may lack the permission
	return err
}

func (c *client) close() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

// hasCode reports whether err is an error reply with one of the codes.
func hasCode(err error, codes ...string) bool {
	reply, ok := errors.AsType[replyError](err)
	return ok && slices.Contains(codes, dial.ErrorCode(string(reply)))
}

func isLoginRefusal(err error) bool { return hasCode(err, "NOAUTH", "WRONGPASS", "DENIED") }

// isRefusal reports whether repeating the command cannot help.
func isRefusal(err error) bool {
	reply, _ := errors.AsType[replyError](err)
	temporary := strings.Contains(string(reply), fault.Migrating) || strings.Contains(string(reply), fault.MaxClients)
	if isLoginRefusal(err) || hasCode(err, "NOPERM", "WRONGTYPE") {
		return true
	}
	return hasCode(err, "ERR") && !temporary
}
