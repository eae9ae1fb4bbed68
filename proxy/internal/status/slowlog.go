package status

import (
	"sync"
	"time"
)

// The lock commands that take this long, from reading them to having their reply in
// the client's socket, are kept for SLOWLOG, the last ones.
const (
	SlowerThan    = 10 * time.Millisecond
	SlowlogLength = 128
)

// SlowCommand is one of them, without its token.
type SlowCommand struct {
	ID        int64
	At        time.Time
	Took      time.Duration
	Kind, Key string
	Client    string
}

// slowlog is a ring: with a busy proxy every command is slow. Its zero value is empty.
type slowlog struct {
	mu    sync.Mutex
	total int64 // commands that were slow so far, …
	kept  int64 // … and how many of them are in the ring, the last ones
	ring  [SlowlogLength]SlowCommand
}

func (l *slowlog) add(c SlowCommand) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.ID = l.total
	l.ring[l.total%SlowlogLength] = c
	l.total++
	l.kept = min(l.kept+1, SlowlogLength)
}

// Slow returns the last slow commands, the latest first, all of them if n is negative.
func (j *Journal) Slow(n int64) []SlowCommand {
	l := &j.slow
	l.mu.Lock()
	defer l.mu.Unlock()
	if n < 0 || n > l.kept {
		n = l.kept
	}
	last := make([]SlowCommand, n)
	for i := range last {
		last[i] = l.ring[(l.total-1-int64(i))%SlowlogLength]
	}
	return last
}

// ForgetSlow empties the list.
func (j *Journal) ForgetSlow() {
	j.slow.mu.Lock()
	defer j.slow.mu.Unlock()
	j.slow.kept = 0
}
