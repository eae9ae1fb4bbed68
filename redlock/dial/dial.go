package dial

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"time"

	"redlock-proxy/internal/redact"
	"redlock-proxy/redlock/socket"
)

// Addr is how to reach one master.
type Addr struct {
	Address  string // host:port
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
	Timeout       = 2 * time.Second // connecting, and what it begins with, each
	AnswerTimeout = 1200 * time.Millisecond
)

// Open connects to a server, with TLS if it has that. The deadline of the connection
// is set, for what it begins with.
func Open(ctx context.Context, addr *Addr) (net.Conn, error) {
	dialer := net.Dialer{Timeout: Timeout, KeepAlive: time.Second}
	raw, err := dialer.DialContext(ctx, "tcp", addr.Address)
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
	if err := secured.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	return secured, nil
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
