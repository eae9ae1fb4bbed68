package data

import (
	"context"
	"net"
	"sync"
	"time"
)

// connSet tracks the open backend connections, so that a failover can retire them.
type connSet struct {
	mu     sync.Mutex
	dialed map[*func()]time.Time // keyed by the function that retires the connection
	cutoff time.Time
}

// add tracks a connection whose dial began at the given time. If a failover happened since,
// it retires the connection at once.
func (s *connSet) add(dialed time.Time, retire func()) (remove func()) {
	s.mu.Lock()
	if s.dialed == nil {
		s.dialed = map[*func()]time.Time{}
	}
	s.dialed[&retire] = dialed
	stale := dialed.Before(s.cutoff)
	s.mu.Unlock()
	if stale {
		retire()
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.dialed, &retire)
	}
}

// retireBefore retires the connections whose dial began before cutoff.
func (s *connSet) retireBefore(cutoff time.Time) {
	var stale []func()
	s.mu.Lock()
	if cutoff.After(s.cutoff) {
		s.cutoff = cutoff
	}
	for retire, dialed := range s.dialed {
		if dialed.Before(cutoff) {
			stale = append(stale, *retire)
			delete(s.dialed, retire)
		}
	}
	s.mu.Unlock()
	for _, retire := range stale {
		retire()
	}
}

// openTracked returns a raw connection that a failover closes.
func (r *Redis) openTracked(ctx context.Context) (net.Conn, error) {
	dialed := time.Now()
	conn, err := r.open(ctx)
	if err != nil {
		return nil, err
	}
	return trackedConn{conn, r.conns.add(dialed, func() { _ = conn.Close() })}, nil
}

type trackedConn struct {
	net.Conn
	remove func()
}

func (c trackedConn) Close() error {
	c.remove()
	return c.Conn.Close()
}
