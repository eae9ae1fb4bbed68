package proxy

import (
	"errors"
	"io"
	"os"
	"time"

	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/proxy/internal/wire"
)

// linger closes a connection so that its client reads every reply and then the end. Input that
// meets a closed socket resets the connection, and the reset discards undelivered replies. The
// client may then repeat a DEL that has run. So the socket stays open while replies are in transit,
// which during a cut lasts until TCP gives up. Its input is discarded, and is safe to send elsewhere.
func (s *session) linger() {
	defer s.srv.lingering.Done()
	defer func() { _ = s.conn.Close() }()
	conn, socket := wire.Unguarded(s.conn), wire.Socket(s.conn)
	// The FIN alone is no reason to wait: after a cut, a reset reaches the client sooner.
	hadRepliesInTransit := wire.InTransit(socket)
	half, ok := conn.(wire.HalfCloser)
	if !ok || half.CloseWrite() != nil {
		return
	}
	for {
		_ = conn.SetReadDeadline(time.Now().Add(pipeline.LingerTime)) // the read fails too if this does
		_, err := io.Copy(io.Discard, conn)
		isOpen := errors.Is(err, os.ErrDeadlineExceeded)
		awaitsDelivery := isOpen && hadRepliesInTransit && wire.InTransit(socket)
		if !awaitsDelivery || s.srv.isClosing() {
			return
		}
	}
}
