package data

import (
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"sync"

	"redlock-proxy/proxy/internal/keyshape"
	"redlock-proxy/resp"
)

// strays are what looks like a lock and is none, for its key is not among those of locks. An
// operator is told so once for each pattern that would make them locks.
type strays struct {
	mu       sync.Mutex
	patterns map[string]int // how often
	more     int            // of other patterns

	seed    maphash.Seed
	scripts map[uint64]bool // whether they are for locks
}

const (
	mostPatterns = 50
	mostScripts  = 10_000
)

// takesLock reports whether a SET looks like a lock: it has NX and a TTL.
func takesLock(args [][]byte) bool {
	nx, ttl := false, false
	for _, arg := range args[min(3, len(args)):] {
		switch word := string(arg[:min(len(arg), 5)]); {
		case strings.EqualFold(word, "nx"):
			nx = true
		case strings.EqualFold(word, "px"), strings.EqualFold(word, "ex"), strings.EqualFold(word, "pxat"), strings.EqualFold(word, "exat"):
			ttl = true
		}
	}
	return nx && ttl
}

// NoteStray looks whether a command that is passed on takes or keeps a lock. isLock is asked once
// of each script; known is false if it cannot be told yet.
func (r *Redis) NoteStray(args [][]byte, isLock func() (is, known bool)) {
	var buf [16]byte
	switch string(resp.Fold(buf[:], args[0])) {
	case "set":
		if !takesLock(args) {
			return
		}
	case "eval", "evalsha":
		if len(args) < 4 || !r.strays.isLockScript(args[1], isLock) {
			return
		}
	default:
		return
	}
	key := string(r.KeyOf(args))
	if pattern := keyshape.Of(key); r.strays.note(pattern) {
		r.cfg.Logger.Warn("possible lock is not protected: its key does not match --lock-keys (logged once per pattern)",
			"key", key, "add_to_lock_keys", pattern)
	}
}

func (s *strays) isLockScript(script []byte, isLock func() (is, known bool)) bool {
	s.mu.Lock()
	if s.scripts == nil {
		s.seed, s.scripts = maphash.MakeSeed(), map[uint64]bool{}
	}
	id := maphash.Bytes(s.seed, script)
	is, known := s.scripts[id]
	full := len(s.scripts) >= mostScripts
	s.mu.Unlock()
	if known || full {
		return is
	}
	if is, known = isLock(); known {
		s.mu.Lock()
		s.scripts[id] = is
		s.mu.Unlock()
	}
	return is
}

// note counts one, and reports whether the pattern is new.
func (s *strays) note(pattern string) (news bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, known := s.patterns[pattern]
	switch {
	case !known && len(s.patterns) == mostPatterns:
		s.more++
		return false
	case s.patterns == nil:
		s.patterns = map[string]int{}
	}
	s.patterns[pattern] = n + 1
	return !known
}

// Strays is how many there were, and a line about them, which is empty if there were none.
func (r *Redis) Strays() (n int, line string) {
	s := &r.strays
	s.mu.Lock()
	defer s.mu.Unlock()
	n = s.more
	for _, times := range s.patterns {
		n += times
	}
	if n == 0 {
		return 0, ""
	}
	return n, fmt.Sprintf("Possible locks that are not protected (acquires: %d). If they are locks, add to --lock-keys: '%s'.",
		n, strings.Join(slices.Sorted(maps.Keys(s.patterns)), ","))
}
