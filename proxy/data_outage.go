package proxy

import (
	"context"
	"slices"
	"time"

	"github.com/tidwall/redcon"

	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/resp"
)

const (
	// maxHeldBytes bounds a command that waits for the data backend, together with those after it.
	maxHeldBytes = 1 << 20
	// slotMapInterval is how often a waiting Cluster client checks whether another proxy has taken over.
	slotMapInterval = 250 * time.Millisecond
)

// lookahead holds the commands that have been read but not yet served. The reader owns it.
type lookahead struct {
	batch  []redcon.Command // the rest of the present batch
	later  []redcon.Command // read during [session.Hold]
	urgent int              // so many commands, including the present one, must not wait
}

// advance moves on to the command that precedes rest.
func (l *lookahead) advance(rest []redcon.Command) {
	if l.batch, l.urgent = rest, max(l.urgent-1, 0); len(rest) == 0 {
		l.batch = nil // an empty slice would keep the batch in memory
	}
}

// hurry exempts all commands that have been read from waiting.
func (l *lookahead) hurry() { l.urgent = 1 + len(l.batch) + len(l.later) }

// Hold implements [forward.Owner].
func (s *session) Hold(window context.Context, args [][]byte) (elapsed, usable bool) {
	elapsed = s.awaitWindow(window, args)
	return elapsed, !s.pipeline.State().Dead
}

// awaitWindow reports whether it has waited until the end of the window.
// The reader goes on reading, because a lock command must not wait
// for the data backend, and cannot overtake the commands before it.
func (s *session) awaitWindow(window context.Context, args [][]byte) bool {
	ahead := &s.ahead
	if ahead.urgent > 0 || s.isTakenOver(args) || !s.pipeline.Commit() {
		return false
	}
	s.srv.journal.WaitsForData(1)
	defer s.srv.journal.WaitsForData(-1)
	defer context.AfterFunc(window, s.pipeline.WakeReader)()
	_ = s.conn.SetReadDeadline(time.Time{}) // the client is not idle; if this fails, so does the read
	size, count := pipeline.SizeOf(args), 1
	for unchecked := slices.Concat(ahead.batch, ahead.later); window.Err() == nil; unchecked = s.readAhead() {
		for _, cmd := range unchecked {
			if size, count = size+pipeline.SizeOf(cmd.Args), count+1; s.data.UsesLock(cmd.Args) {
				ahead.urgent = count
			}
		}
		s.pipeline.Serving(size)
		if size > maxHeldBytes || !s.srv.hasRoom(size) || s.pipeline.Draining() {
			ahead.hurry()
		}
		if ahead.urgent > 0 || s.isTakenOver(args) {
			return false
		}
	}
	return true
}

// readAhead waits for more commands, or until the reader is woken.
func (s *session) readAhead() []redcon.Command {
	if s.Cluster != nil {
		defer time.AfterFunc(slotMapInterval, s.pipeline.WakeReader).Stop()
	}
	cmds, err := s.conn.ReadCommands()
	if s.ahead.later = append(s.ahead.later, cmds...); err != nil && err != resp.ErrWoken {
		s.ahead.hurry() // the next read fails too, and ends the connection
	}
	return cmds
}

// isTakenOver reports whether a command will get MOVED, because only other proxies reach the backend.
func (s *session) isTakenOver(args [][]byte) bool {
	if s.Cluster == nil {
		return false
	}
	key, ok := s.firstKey(args)
	return ok && s.redirector.TakenOver(s.Cluster, key, s.position(args[0]))
}
