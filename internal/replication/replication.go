// Package replication holds what WAIT and WAITAOF need to know about the data backend. Package
// data reports it, and package forward reads it.
package replication

import (
	"context"
	"strconv"
	"strings"
	"sync/atomic"
)

// Server is one run of one server as the backend. Its successor may lack its writes. It is safe
// for concurrent use.
type Server struct {
	runID    string // empty if the server forbids INFO
	serving  context.Context
	replace  context.CancelFunc
	replicas atomic.Int64 // -1 until it is reported
	aof      atomic.Int64
}

// NewServer returns a server that has reported nothing but its run_id.
func NewServer(runID string) *Server {
	s := &Server{runID: runID}
	s.serving, s.replace = context.WithCancel(context.Background())
	s.replicas.Store(-1)
	return s
}

// Observe records a reply to INFO, which may have any sections.
func (s *Server) Observe(info string) {
	if n, err := strconv.ParseInt(Field(info, "aof_enabled"), 10, 64); err == nil {
		s.aof.Store(n)
	}
	if n, err := strconv.ParseInt(Field(info, "connected_slaves"), 10, 64); err == nil {
		s.replicas.Store(n)
	}
}

// Reported returns the last values of aof_enabled and connected_slaves, if there are any.
func (s *Server) Reported() (aof, replicas int64, known bool) {
	replicas = s.replicas.Load()
	return s.aof.Load(), max(replicas, 0), replicas >= 0
}

// Replace records that another server is the backend, or may be.
func (s *Server) Replace() { s.replace() }

// OnReplace is [context.AfterFunc] for [Server.Replace].
func (s *Server) OnReplace(f func()) (stop func() bool) { return context.AfterFunc(s.serving, f) }

// Sent reports whether a reply to INFO SERVER came from this server.
func (s *Server) Sent(info string) bool {
	return s.serving.Err() == nil && (s.runID == "" || Field(info, "run_id") == s.runID)
}

// Field returns a value from a reply to INFO, or "".
func Field(info, name string) string {
	for line := range strings.Lines(info) {
		if value, ok := strings.CutPrefix(line, name+":"); ok {
			return strings.TrimSpace(value)
		}
	}
	return ""
}
