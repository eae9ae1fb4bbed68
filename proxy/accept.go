package proxy

import (
	"errors"
	"net"
	"os"
	"time"

	"redlock-proxy/proxy/internal/wire"
	"redlock-proxy/proxy/status"
	"redlock-proxy/resp"
	"redlock-proxy/resp/commands"
)

const (
	errMaxClients = "ERR max number of clients reached"

	errProtected = "DENIED redlock-proxy is running in protected mode because no password is set. " +
		"In this mode connections are only accepted from the loopback interface. " +
		"If you want to connect from other computers, do one of the following: " +
		"1) Set a password with --requirepass, and give it to the clients. " +
		"2) If only trusted hosts can reach this port, turn protected mode off with --protected-mode=false. " +
		"3) Connect from the host that the proxy runs on, by the loopback interface."
)

// refusal says why a new connection is not served; the text is empty if it is.
func (s *Server) refusal(conn net.Conn) (status.Rejection, string) {
	switch {
	case s.clients.Count()-int(s.inner.Load()) >= s.cfg.MaxClients:
		return status.MaxClients, errMaxClients
	case s.cfg.ProtectedMode && s.admin.IsOpen() && !isLocal(conn.RemoteAddr()) && !wire.RequiresCertificate(conn):
		return status.ProtectedMode, errProtected
	}
	return 0, ""
}

// isLocal reports whether a peer is on this host, as Redis sees it: it came by
// the loopback interface or a Unix socket.
func isLocal(addr net.Addr) bool {
	switch a := addr.(type) {
	case *net.TCPAddr:
		return a.IP.IsLoopback()
	case *net.UnixAddr:
		return true
	}
	return false
}

// noteFault counts and logs why the reading from a connection ended.
func (s *session) noteFault(err error) {
	var protocol *resp.ProtocolError
	var handshake *wire.HandshakeError
	var panicked *resp.PanicError
	switch {
	case errors.As(err, &handshake):
		s.srv.journal.HandshakeFailed(s, handshake.Cause)
	case errors.As(err, &protocol):
		s.srv.journal.ProtocolError()
	case errors.As(err, &panicked):
		s.notePanic(panicked)
	case errors.Is(err, resp.ErrNotRedis):
		s.srv.journal.CutOff(s, status.CutOtherProtocol, "Possible SECURITY ATTACK detected, connection closed", err)
	case errors.Is(err, resp.ErrSlow):
		s.srv.journal.CutOff(s, status.CutSlow, "closed a connection that exceeded --command-timeout", err)
	case errors.Is(err, os.ErrDeadlineExceeded) && !s.draining.Load():
		s.srv.journal.CutOff(s, status.CutIdle, "", nil)
	}
}

// noteSlow counts and logs that a client was cut off because it did not read.
func (s *session) noteSlow(err error) {
	switch {
	case errors.Is(err, net.ErrClosed):
	case errors.Is(err, wire.ErrLate), errors.Is(err, errUnread), errors.Is(err, os.ErrDeadlineExceeded):
		s.srv.journal.CutOff(s, status.CutUnread, "disconnected a client that did not read its replies; rolled back its undelivered grants", err)
	default:
		s.srv.cfg.Logger.Info("client disconnected without reading its replies; rolled back its undelivered grants", "client", s.Addr(), "error", err)
	}
}

// noteDefaultTTL counts a lock without a TTL and logs the first one.
func (s *Server) noteDefaultTTL() {
	s.journal.DefaultTTL()
	s.defaultTTLOnce.Do(func() {
		if s.cfg.DefaultTTL != 0 {
			s.cfg.Logger.Warn("a client set a lock without a TTL; applying --default-ttl (logged once)", "ttl", s.cfg.DefaultTTL)
			return
		}
		s.cfg.Logger.Warn("a client set a lock without a TTL; it will never expire, even if the client dies; consider --default-ttl (logged once)")
	})
}

// keptLikeACache is a TTL in seconds: whoever sets a lock is done earlier.
const keptLikeACache = 24 * 3600

// noteCached notes a value that is stored as in a cache: over whatever is there, and
// for days. One a minute is enough of those: each costs a lock that all connections
// share.
func (s *session) noteCached(lock *commands.Command) {
	if lock.Kind == commands.KindSet && len(lock.Swaps) == 1 && lock.Swaps[0].Absent.TTL >= keptLikeACache*1000 && s.now.Sub(s.cached) >= time.Minute {
		s.cached = s.now
		s.srv.journal.Misused(s, "a client appears to store cache entries (SET without NX, TTL of a day or more)")
	}
}
