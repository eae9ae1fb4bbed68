package wire

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/resp"
)

// handshakeTimeout bounds the TLS handshake.
const handshakeTimeout = 10 * time.Second

// HandshakeError is returned by a read whose TLS handshake failed.
type HandshakeError struct{ Cause error }

func (e *HandshakeError) Error() string { return "TLS: " + e.Cause.Error() }
func (e *HandshakeError) Unwrap() error { return e.Cause }

var errNoTLSYet = errors.New("TLS handshake is not complete")

// TLSListener wraps accepted connections in TLS. Accept does not wait for the handshake.
type TLSListener struct {
	net.Listener
	Config func() *tls.Config // for the next connection
}

func (l TLSListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return NewTLSConn(conn, l.Config()), nil
}

// tlsConn is a TLS connection with non-blocking writes: it encrypts records, and the
// caller writes them to the socket. A client cannot read a partial record, so progress
// is counted in whole records.
//
// One goroutine may read while another writes. Close may be called at any time.
type tlsConn struct {
	*tls.Conn
	tap           *tap
	authenticates bool // the client must present a certificate
	established   atomic.Bool
	unread        bool // the tls.Conn may hold data that was not read; owned by the reader

	sealing sync.Mutex
	closing bool
}

// NewTLSConn returns the server side of a TLS connection.
func NewTLSConn(conn net.Conn, config *tls.Config) net.Conn {
	t := &tap{Conn: conn, in: resp.NewRecords(conn)}
	return &tlsConn{Conn: tls.Server(t, config), tap: t, authenticates: config.ClientAuth == tls.RequireAndVerifyClientCert}
}

// Read completes the handshake first.
func (c *tlsConn) Read(p []byte) (int, error) {
	if err := c.handshake(); err != nil {
		return 0, err
	}
	n, err := c.Conn.Read(p)
	c.unread = n == len(p) && err == nil
	return n, err
}

var _ resp.Waiter = (*tlsConn)(nil)

// AwaitRead implements [resp.Waiter].
func (c *tlsConn) AwaitRead() (can bool, err error) {
	if err := c.handshake(); err != nil {
		return false, err
	}
	if c.unread {
		return true, nil
	}
	return c.tap.in.Await()
}

// HasRecords reports whether a TLS connection has read further input from its socket. Its Read returns
// one record at a time, so a batch of commands ends with each record. Only the reader may call it.
func HasRecords(conn net.Conn) bool {
	c, isTLS := Unguarded(conn).(*tlsConn)
	return isTLS && (c.unread || c.tap.in.Buffered())
}

func (c *tlsConn) handshake() error {
	if c.established.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	if err := c.HandshakeContext(ctx); err != nil {
		if ctx.Err() != nil {
			err = fmt.Errorf("no handshake within %v", handshakeTimeout)
		}
		return &HandshakeError{err}
	}
	c.tap.hold()
	c.established.Store(true)
	return nil
}

// maxRecord is how many bytes one TLS record holds.
const maxRecord = 16 << 10

// record returns the buffered ciphertext. If there is none, it encrypts a prefix of plain.
func (c *tlsConn) record(plain []byte) ([]byte, error) {
	c.sealing.Lock()
	defer c.sealing.Unlock()
	switch {
	case c.closing:
		return nil, net.ErrClosed
	case !c.established.Load():
		return nil, errNoTLSYet
	}
	if held := c.tap.held(); len(held) > 0 {
		return held, nil
	}
	n := min(len(plain), maxRecord)
	if _, err := c.Conn.Write(plain[:n]); err != nil {
		return nil, err
	}
	return c.tap.mark(n), nil
}

// Write blocks. It fails before the handshake: as in Redis, a client that is rejected
// that early gets no error message.
func (c *tlsConn) Write(b []byte) (written int, err error) {
	for written < len(b) {
		record, err := c.record(b[written:])
		if err != nil {
			return written, err
		}
		n, err := c.tap.Conn.Write(record)
		written += c.tap.put(n)
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// Close sends close_notify only if nothing is buffered: undelivered replies must stay so.
func (c *tlsConn) Close() error {
	c.sealing.Lock()
	c.closing = true
	c.sealing.Unlock()
	c.tap.finish()
	return c.Conn.Close()
}

// RequiresCertificate reports whether the client must present a certificate.
func RequiresCertificate(conn net.Conn) bool {
	c, ok := Unguarded(conn).(*tlsConn)
	return ok && c.authenticates
}
