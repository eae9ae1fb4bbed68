package proxy

import (
	"bufio"
	"cmp"
	"io"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// virtualServer is a server in a synctest bubble, with a fake quorum and in-memory connections.
type virtualServer struct {
	*Server
	t  *testing.T
	q  *fakeQuorum
	ln *pipeListener
}

// serveVirtual is serve in virtual time, for tests that would otherwise race with a timer.
func serveVirtual(t *testing.T, cfg Config, f func(t *testing.T, s virtualServer)) {
	synctest.Test(t, func(t *testing.T) {
		cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
		q, ln := newFakeQuorum(), &pipeListener{conns: make(chan net.Conn)}
		t.Cleanup(func() { q.check(t) })
		s := newFakeServer(cfg, q)
		startOn(t, s, ln)
		f(t, virtualServer{s, t, q, ln})
	})
}

func (s virtualServer) dial() *keeper { return s.attach(net.Pipe()) }

func (s virtualServer) attach(client, server net.Conn) *keeper {
	s.t.Cleanup(func() { _ = client.Close() })
	s.ln.conns <- server
	synctest.Wait()
	return &keeper{s.t, client, bufio.NewReader(client)}
}

// wantEnd reads the end of the connection.
func (k *keeper) wantEnd() {
	k.t.Helper()
	_ = k.SetReadDeadline(time.Now().Add(time.Second)) // fails if the connection has ended
	if b, err := k.replies.ReadByte(); err != io.EOF {
		k.t.Fatalf("got %q, %v; want the end of the connection", b, err)
	}
}

type pipeListener struct {
	conns  chan net.Conn
	closed sync.Once
}

func (l *pipeListener) Accept() (net.Conn, error) {
	if conn, ok := <-l.conns; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l *pipeListener) Close() error {
	l.closed.Do(func() { close(l.conns) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{Net: "pipe", Name: "pipe"} }

// resettingConn reports its peer's close as a reset.
type resettingConn struct{ net.Conn }

func (c resettingConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err == io.ErrClosedPipe {
		err = syscall.EPIPE
	}
	return n, err
}

func (c resettingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err == io.EOF {
		err = syscall.ECONNRESET
	}
	return n, err
}
