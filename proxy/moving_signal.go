package proxy

import (
	"time"

	"redlock-proxy/redlock/membership"
)

// mayBeOnBackend implements [exec.Config.MayBeOnBackend]. A move to the masters is the only phase in
// which a waiter blocks on the masters while its lock can be on the data backend.
func (s *Server) mayBeOnBackend(db int, lock []byte, patience time.Duration) bool {
	if s.data == nil {
		return false
	}
	if term := s.moves.Present(); term == nil || term.Place() != membership.ToMasters {
		return false
	}
	absent := make(chan bool, 1)
	go func() { absent <- s.isAbsentOnBackend(db, string(lock)) }()
	select {
	case isAbsent := <-absent:
		return !isAbsent
	case <-time.After(patience):
		return true
	}
}

// isAbsentOnBackend reports whether a key is known not to exist. It blocks until the backend answers or times out.
func (s *Server) isAbsentOnBackend(db int, key string) bool {
	const noClient, resp2 = 0, 2
	conn, err := s.data.Shared(s.ctx, noClient, db, resp2)
	if err != nil {
		return false
	}
	replies, err := conn.Ask([]string{"EXISTS", key})
	return err == nil && replies[0] == ":0\r\n"
}
