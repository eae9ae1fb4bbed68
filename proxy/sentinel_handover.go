package proxy

import (
	"errors"
	"os"
	"time"

	"redlock-proxy/internal/timing"
	"redlock-proxy/resp"
)

// On +switch-master, go-redis closes its connections and resends the commands that were
// in flight. A release that ran twice would report a lost lock, and an acquire would be
// denied by its own grant. So a draining leader pauses its clients around the event, as
// Redis does in FAILOVER, and drops the commands of those that disconnect.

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
func (s *session) awaitHandOver() bool {
	until := s.srv.pausedUntil.Load()
	if until == nil || s.isInner || time.Now().After(*until) {
		return true
	}
	_ = s.conn.SetReadDeadline(*until) // if it fails, so does the read
	err := s.conn.AwaitEnd()
	_ = s.conn.SetReadDeadline(time.Time{})
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, resp.ErrWoken) {
		return true
	}
	s.readFailed(err)
	return false
}
