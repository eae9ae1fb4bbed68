package exec

import (
	"bytes"

	"redlock-proxy/internal/keyname"
	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/redlock/keyspace"
)

// Redisson deletes its unlock marker after each release, and does not wait for the reply. That
// write is deferred, so that it shares the round of the lock's next acquire. Replies keep their
// order, so the deferral ends when the connection has a further command.

// markerDelete is the DEL of a marker that is the last command of its connection.
type markerDelete struct {
	db    int
	group []byte
}

// noteMarker prepares a parsed job. It returns the connection's previous markerDelete, or nil.
func (j *job) noteMarker() (previous *markerDelete) {
	if c := &j.cmd; c.Kind == commands.KindDelete && len(c.Swaps) == 1 && keyname.IsResident(c.Swaps[0].Key) {
		j.marker = &markerDelete{c.DB, bytes.Clone(keyspace.Group(c.Swaps[0].Key))}
	}
	if previous = j.conn.marker.Load(); previous != j.marker {
		j.conn.marker.Store(j.marker)
	}
	return previous
}

// mayDefer reports whether the job's write can wait without holding up another reply.
func (j *job) mayDefer() bool { return j.marker != nil && j.conn.marker.Load() == j.marker }

func (e *Engine) hurry(d *markerDelete) {
	if s, err := e.store(d.db); err == nil {
		s.Hurry(d.group)
	}
}
