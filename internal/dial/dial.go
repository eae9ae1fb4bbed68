package dial

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"redlock-proxy/internal/redact"
	"redlock-proxy/internal/socket"
	"redlock-proxy/internal/unixsocket"
)

// Addr is how to reach one master.
type Addr struct {
	Address  string // host:port, or unix:// and a path
	Username string
	Password string
	// TLS returns what to make a connection with; nil: no TLS. The configuration
	// is not modified; without a ServerName it is the host of the address.
	TLS func() *tls.Config
	// CurrentPassword, if set, overrides Password for each new connection.
	CurrentPassword func() string
}

// How long things may take before a connection is given up.
const (
	Timeout       = 2 * time.Second // connecting after the lookup, and what it begins with, each
	AnswerTimeout = 1200 * time.Millisecond
)

// Open connects to a server, with TLS if it has that. The deadline of the connection
// is set, for what it begins with.
func Open(ctx context.Context, addr *Addr) (net.Conn, error) {
	raw, err := connect(ctx, addr.Address)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	defer stop()
	raw.SetDeadline(time.Now().Add(Timeout))
	conn, err := secure(ctx, socket.Use(raw), addr)
	if err != nil {
		raw.Close()
		return nil, err
	}
	_ = raw.SetDeadline(time.Now().Add(Timeout)) // the first command reports a closed connection
	return conn, nil
}

// slowLookup is when a name server counts as silent. Resolvers wait 5 seconds for each query.
const slowLookup = 150 * time.Millisecond

// connect dials an address. Only the resolver limits the lookup. If that is slow, a second one gets
// around a lost packet or a silent name server, and the first answer wins.
// It caches no address, because a stale one could lead to a data backend that has failed over.
func connect(ctx context.Context, address string) (conn net.Conn, err error) {
	if path, ok := strings.CutPrefix(address, unixsocket.Prefix); ok {
		return unixsocket.Dial(ctx, path, Timeout)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var winner atomic.Pointer[net.Resolver]
	first, done := net.DefaultResolver, make(chan struct{})
	try := func(r *net.Resolver) {
		dialer := net.Dialer{Resolver: r, KeepAlive: time.Second, Control: func(string, string, syscall.RawConn) error {
			if winner.CompareAndSwap(nil, r) { // its lookup has ended
				time.AfterFunc(Timeout, func() { cancel(os.ErrDeadlineExceeded) })
			} else if winner.Load() != r {
				return context.Canceled
			}
			return nil
		}}
		if c, e := dialer.DialContext(ctx, "tcp", address); winner.Load() == r || r == first && winner.CompareAndSwap(nil, r) {
			conn, err = c, e
			close(done)
		}
	}
	go try(first)
	defer time.AfterFunc(slowLookup, func() { try(&net.Resolver{PreferGo: true, StrictErrors: true, Dial: dialExcept(new(atomic.Value))}) }).Stop()
	<-done
	if failed, ok := errors.AsType[*net.OpError](err); ok && errors.Is(context.Cause(ctx), os.ErrDeadlineExceeded) {
		failed.Err = os.ErrDeadlineExceeded // instead of "canceled"
	}
	return conn, err
}

// dialExcept dials name servers. It stores the first slow one in silent, and fails all its queries.
func dialExcept(silent *atomic.Value) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, server string) (net.Conn, error) {
		if silent.Load() == server {
			return nil, context.DeadlineExceeded
		}
		conn, err := new(net.Dialer).DialContext(ctx, network, server)
		time.AfterFunc(slowLookup, func() {
			pending := err == nil && conn.SetWriteDeadline(time.Time{}) == nil // an answer closes it
			if pending && (silent.CompareAndSwap(nil, server) || silent.Load() == server) {
				_ = conn.SetDeadline(time.Now())
			}
		})
		return conn, err
	}
}

// secure puts TLS on the connection if the address asks for it.
func secure(ctx context.Context, conn net.Conn, addr *Addr) (net.Conn, error) {
	if addr.TLS == nil {
		return conn, nil
	}
	config := addr.TLS()
	if config.ServerName == "" {
		config = config.Clone()
		config.ServerName, _, _ = net.SplitHostPort(addr.Address)
	}
	secured := tls.Client(conn, config)
	var plaintext atomic.Bool
	defer time.AfterFunc(Timeout/2, func() { plaintext.Store(answersInPlaintext(ctx, conn.RemoteAddr())) }).Stop()
	switch err := secured.HandshakeContext(ctx); {
	case err == nil:
		return secured, nil
	case plaintext.Load():
		return nil, ErrPlaintext
	default:
		return nil, fmt.Errorf("TLS: %w", err)
	}
}

// ErrPlaintext is returned by [Open] if a server ignores the TLS handshake, but answers without TLS.
var ErrPlaintext = errors.New("the port does not use TLS")

// answersInPlaintext tells a plaintext port from a hung server. Redis takes a handshake for an
// incomplete command, so both are silent. No credentials are sent.
func answersInPlaintext(ctx context.Context, server net.Addr) bool {
	conn, err := (&net.Dialer{Timeout: Timeout / 2}).DialContext(ctx, server.Network(), server.String())
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(Timeout / 2)) // Do reports a closed connection
	_, err = (&Conn{Conn: conn}).Do([]string{"PING"})
	return err == nil
}

// Login authenticates and selects the database.
func (r *Conn) Login(addr *Addr, db int) error {
	password := addr.Password
	if addr.CurrentPassword != nil {
		password = addr.CurrentPassword()
	}
	if password != "" {
		auth := []string{"AUTH", password}
		if addr.Username != "" {
			auth = []string{"AUTH", addr.Username, password}
		}
		replies, err := r.Do(auth)
		if err != nil {
			return err
		}
		if replies[0].IsError() {
			return &Refusal{"AUTH", redact.AuthReply(replies[0].Text)}
		}
	}
	replies, err := r.Do([]string{"SELECT", strconv.Itoa(db)})
	if err != nil {
		return err
	}
	if addr.Username != "" && password == "" && ErrorCode(replies[0].Text) == "NOAUTH" {
		return &Refusal{"AUTH", "NOAUTH a user name is set but no password; if the text before @ in the URL is the password, write redis://:PASSWORD@host"}
	}
	if replies[0].IsError() {
		return &Refusal{fmt.Sprint("SELECT ", db), replies[0].Text}
	}
	return nil
}

// Refusal is a server's error reply to what every connection begins with.
type Refusal struct{ Command, Reply string }

func (r *Refusal) Error() string {
	if r.Command == "AUTH" {
		return "authentication failed: " + Sentence(r.Reply)
	}
	return r.Command + ": " + Sentence(r.Reply)
}
