package proxy

import "redlock-proxy/proxy/internal/status"

// watchData looks for unsafe uses of the data backend until the server shuts down.
func (s *Server) watchData() {
	if s.data != nil {
		s.moves.Join(s.cfg.Locks.Bus(), s.cfg.name())
		go s.moves.Watch(s.ctx, s.cfg.Logger)
		go s.dropStrandedClients()
		s.moves.AwaitFirstScan()
	}
}

// hazards returns [status.Config.Hazards].
func (s *Server) hazards() func() (patterns, backend status.Notice) {
	if s.data == nil || s.moves == nil {
		return nil
	}
	return func() (status.Notice, status.Notice) {
		patterns, backend := s.moves.Hazards()
		return status.Notice(patterns), status.Notice(backend)
	}
}
