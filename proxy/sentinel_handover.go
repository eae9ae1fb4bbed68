package proxy

import (
	"errors"
	"net"
	"os"
	"slices"
	"time"

	"github.com/tidwall/redcon"

	"redlock-proxy/internal/timing"
	"redlock-proxy/proxy/internal/redisson"
	"redlock-proxy/resp"
)

// On +switch-master, go-redis closes its connections and resends the commands that were
// in flight. A release that ran twice would report a lost lock, and an acquire would be
// denied by its own grant. So a draining leader pauses its clients around the event, as
// Redis does in FAILOVER, and drops the commands of those that disconnect.
//
// Redisson ignores the event, and does the same at its next poll. Its scripts that must not
// run twice therefore wait longer. No other command does, because a late renewal loses a lock.

// handOver directs Sentinel and Cluster clients to another proxy.
func (s *Server) handOver() {
	if s.discovery == nil {
		return
	}
	if s.cfg.DrainTime > 0 && s.discovery.CanHandOver() {
		pause := timing.For(s.cfg.OpTimeout).ClientHandover()
		until := time.Now().Add(pause)
		s.pausedUntil.Store(&until)
		time.Sleep(pause / 2) // for the replies to commands that have started
	}
	s.discovery.Resign()
}

// awaitHandOver delays a batch during a handover. It reports false if the client left.
func (s *session) awaitHandOver(cmds []redcon.Command) bool {
	until := s.srv.pausedUntil.Load()
	if until == nil || s.isInner {
		return true
	}
	afterPoll := until.Add(min(redisson.SwitchTime, s.srv.cfg.DrainTime/2))
	if time.Now().Before(afterPoll) && s.mustOutlastPoll(cmds) {
		return s.staysUntil(afterPoll)
	}
	return time.Now().After(*until) || s.staysUntil(*until)
}

// mustOutlastPoll reports whether Redisson's Sentinel client would do harm by resending the batch.
func (s *session) mustOutlastPoll(cmds []redcon.Command) bool {
	return s.Cluster == nil && s.isUnsafeToResend(cmds) && s.hostUsesSentinel()
}

// isUnsafeToResend reports whether the batch is a script of Redisson that must not run twice.
func (s *session) isUnsafeToResend(cmds []redcon.Command) bool {
	return redisson.MayBeLibrary(s.Library()) && redisson.UnsafeToRepeat(cmds, s.srv.env.Scripts.Text)
}

// hostUsesSentinel reports whether the client's host is also connected to the Sentinel port.
// Redisson connects to every Sentinel. With a single address, it stays and has nothing to wait for.
func (s *session) hostUsesSentinel() bool {
	return slices.ContainsFunc(s.srv.sentinel.server.list(), func(other *session) bool {
		return other.host() == s.host()
	})
}

func (s *session) host() string {
	host, _, _ := net.SplitHostPort(s.Addr()) // empty for a Unix socket
	return host
}

// staysUntil waits for the deadline, or for the drain to end the session. It reports false if the client left.
func (s *session) staysUntil(deadline time.Time) bool {
	_ = s.conn.SetReadDeadline(deadline) // if it fails, so does the read
	err := s.conn.AwaitEnd()
	for errors.Is(err, resp.ErrWoken) && !s.parting.begun() { // [Server.park] took the connection for idle
		err = s.conn.AwaitEnd()
	}
	_ = s.conn.SetReadDeadline(time.Time{})
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, resp.ErrWoken) {
		return true
	}
	s.readFailed(err)
	return false
}
