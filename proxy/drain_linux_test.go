package proxy

import (
	"net"
	"syscall"
	"testing"

	"redlock-proxy/proxy/internal/wire"
)

// corkOf returns a function that reports whether the only connection is corked.
func corkOf(t *testing.T, s *Server) func() bool {
	t.Helper()
	raw, err := wire.Socket(s.list()[0].conn).(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	return func() bool {
		var on int
		var optErr error
		err := raw.Control(func(fd uintptr) { on, optErr = syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_CORK) })
		if err != nil || optErr != nil {
			t.Fatal(err, optErr)
		}
		return on != 0
	}
}

// A pool checks a connection with a non-blocking read before it sends the next command.
func TestPartingSendsLastReplyWithFIN(t *testing.T) {
	q := newFakeQuorum()
	s, addr := serve(t, Config{}, q)
	c := dial(t, addr)
	c.get(q, "k")
	corked := corkOf(t, s)
	s.Part()
	c.send("PING")
	c.want("+PONG")
	eventually(t, "a connection that stays open is uncorked", func() bool { return !corked() })
	c.send("GET k")
	last := q.take(1)[0]
	if !corked() {
		t.Error("the last reply would be sent ahead of the FIN")
	}
	done(last)
	c.wantBulk("k")
	c.wantEnd()
}

func TestDrainHoldsBackOnlyAReplyThatMayBeTheLast(t *testing.T) {
	q := newFakeQuorum()
	s, addr := serve(t, Config{}, q)
	c := dial(t, addr)
	c.get(q, "k")
	corked := corkOf(t, s)
	s.part(partSettled)

	c.send("SET a token NX PX 60000")
	acquire := q.take(1)[0]
	if !corked() {
		t.Error("a denial would be sent ahead of the FIN")
	}
	done(acquire)
	c.want("+OK")
	eventually(t, "a holder's connection is uncorked", func() bool { return !corked() })

	c.send("GET b")
	first := q.take(1)[0]
	c.send("GET c")
	second := q.take(1)[0]
	if corked() {
		t.Error("a reply would wait for that of a later command")
	}
	done(first)
	done(second)
	c.wantBulk("b")
	c.wantBulk("c")
}
