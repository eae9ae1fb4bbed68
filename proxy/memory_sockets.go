package proxy

import (
	"context"

	"redlock-proxy/internal/cgroup"
	"redlock-proxy/proxy/internal/status"
)

// cgroup v2 charges socket buffers to the memory limit, and the budget in memory.go does not see them.
// While they threaten that limit, the sender of a large command is disconnected. A wait would not
// help, because the command would fill its socket's buffer meanwhile.

// shortBuffer is the buffer for a short command, with the spare room that the guard adds.
const shortBuffer = shortCommand + 1<<10

// watchSockets makes the server check the socket buffers of its cgroup, until it has shut down.
func (s *Server) watchSockets() {
	if sockets := cgroup.OpenSockets("/"); sockets != nil {
		s.memory.socketsFillLimit = sockets.FillLimit
		context.AfterFunc(s.ctx, sockets.Close)
	}
}

// relieveSockets ends the input if a command needs a large buffer while sockets fill the limit.
// The commands that have started finish, and get their replies.
func (s *session) relieveSockets(buffer int) error {
	fillLimit := s.srv.memory.socketsFillLimit
	mustCheck := buffer > shortBuffer && fillLimit != nil
	if !mustCheck || !fillLimit() {
		return nil
	}
	if !s.pipeline.Draining() {
		// In a burst, thousands of readers can queue for the journal's locks, each with its input unread.
		const text = "socket buffers fill the memory limit; disconnected the sender of a large command"
		go s.srv.journal.CutOff(s, status.CutMemory, text, nil)
	}
	s.stop()
	return errDraining
}
