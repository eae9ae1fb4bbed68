package proxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/proxy/internal/wire"
)

// cutInput makes a client's kernel drop every packet that arrives for it, until restore is called.
// It demands a higher TTL than packets have, which needs no privilege, unlike a socket filter.
func cutInput(t *testing.T, c *testConn) (restore func()) {
	t.Helper()
	raw, err := c.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	setMinTTL := func(ttl int) {
		var optErr error
		err := raw.Control(func(fd uintptr) { optErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MINTTL, ttl) })
		if err := errors.Join(err, optErr); err != nil {
			t.Fatal(err)
		}
	}
	setMinTTL(255)
	return func() { setMinTTL(0) }
}

// outlastLingerTime keeps a cut for longer than the proxy keeps a socket without replies in transit.
func outlastLingerTime(c *testConn) {
	c.t.Helper()
	time.Sleep(4 * pipeline.LingerTime)
	if wire.PeerOf(c.TCPConn) != wire.PeerOpen {
		c.t.Fatal("the end of the connection has passed the cut")
	}
}

// cutConnection is a connection whose client receives nothing.
type cutConnection struct {
	*testConn
	server     *Server
	serverSide net.Conn
	restore    func()
}

// closeDuringCut runs a DEL, and lets an isolated leader end the session. The cut begins
// before the reply if replyIsLost, and otherwise after the client has acknowledged it.
func closeDuringCut(t *testing.T, replyIsLost bool) cutConnection {
	t.Helper()
	q := newFakeQuorum()
	s, addr := serve(t, Config{}, q)
	c := cutConnection{testConn: dial(t, addr), server: s}
	c.send("DEL k")
	del := q.take(1)[0]
	c.serverSide = wire.Socket(s.list()[0].conn)
	if replyIsLost {
		c.restore = cutInput(t, c.testConn)
		done(del)
	} else {
		done(del)
		c.want(":1")
		eventually(t, "the reply is acknowledged", func() bool { return !wire.InTransit(c.serverSide) })
		c.restore = cutInput(t, c.testConn)
	}
	s.partAtOnce()
	eventually(t, "the session has ended", func() bool { return len(s.list()) == 0 })
	return c
}

// isClosedByProxy relies on SetWriteDeadline, which fails only for a closed socket.
func (c cutConnection) isClosedByProxy() bool {
	return c.serverSide.SetWriteDeadline(time.Time{}) != nil
}

// A closed socket answers a command with a reset, which discards the replies that TCP has yet to
// retransmit. Lettuce then repeats its DEL on another proxy, which frees the next holder's lock.
func TestReplyOutlastsACutInWhichTheProxyCloses(t *testing.T) {
	t.Parallel()
	c := closeDuringCut(t, true)
	outlastLingerTime(c.testConn)
	c.send("DEL other") // the quorum's check fails the test if this runs
	c.restore()
	c.want(":1")
	c.wantEnd()
	eventually(t, "the socket is closed after the acknowledgment", c.isClosedByProxy)
}

// A parting connection holds its last reply back for the FIN, so that reply is still unsent when the close begins.
func TestLastReplyOfAPartingConnectionOutlastsACut(t *testing.T) {
	t.Parallel()
	q := newFakeQuorum()
	s, addr := serve(t, Config{}, q)
	c := dial(t, addr)
	c.get(q, "k")
	s.Part()
	c.send("DEL k")
	del := q.take(1)[0]
	// Otherwise TCP holds the client's next command back until the cut ends.
	eventually(t, "the command is acknowledged", func() bool { return !wire.InTransit(c.TCPConn) })
	restore := cutInput(t, c)
	done(del)
	eventually(t, "the session has ended", func() bool { return len(s.list()) == 0 })
	outlastLingerTime(c)
	c.send("DEL other")
	restore()
	c.want(":1")
	c.wantEnd()
}

// After a cut, a reset reaches the client seconds before TCP retransmits the end of the connection.
func TestCutDoesNotKeepASocketWithoutRepliesInTransit(t *testing.T) {
	t.Parallel()
	c := closeDuringCut(t, false)
	eventually(t, "the socket is closed", c.isClosedByProxy)
}

func TestShutdownDoesNotWaitForTheEndOfACut(t *testing.T) {
	t.Parallel()
	c := closeDuringCut(t, true)
	stopped := make(chan error, 1)
	go func() { stopped <- c.server.Shutdown(context.Background()) }()
	select {
	case err := <-stopped:
		if err != nil || !c.isClosedByProxy() {
			t.Errorf("got %v, and closed = %v; want no error, and a closed socket", err, c.isClosedByProxy())
		}
	case <-time.After(patience):
		t.Error("Shutdown has not returned")
	}
}

// A client that only writes must learn that its commands no longer run.
func TestClientThatDoesNotReadIsReset(t *testing.T) {
	t.Parallel()
	q := newFakeQuorum()
	s, addr := serve(t, Config{}, q)
	c := dial(t, addr)
	c.get(q, "k")
	serverSide := wire.Socket(s.list()[0].conn).(*net.TCPConn)
	const replySize = 150_000 // more than the client's buffer holds, and less than the proxy's
	if err := errors.Join(c.SetReadBuffer(16_000), serverSide.SetWriteBuffer(2*replySize)); err != nil {
		t.Fatal(err)
	}
	s.Part()
	c.send("*2", "$4", "ECHO", fmt.Sprint("$", replySize), strings.Repeat("x", replySize), "DEL k")
	done(q.take(1)[0])
	eventually(t, "a write fails", func() bool {
		_, err := io.WriteString(c, "PING\r\n")
		return wire.IsLost(err)
	})
}
