package status

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/internal/finding"
	"redlock-proxy/redlock/health"
)

const largeGroupSize = 64 << 10

// largestGroup is the largest group that this proxy has recently used.
type largestGroup struct {
	size atomic.Int64 // written under mu, so that small groups need not take it

	mu    sync.Mutex
	name  string
	db    int
	until time.Time // at most a minute after its last use, because another proxy may have emptied it
}

// NoteGroup records the size of a group that a command has used. ttl returns the milliseconds
// until its last key expires.
func (j *Journal) NoteGroup(db int, name []byte, size int, ttl func() int64) {
	g := &j.largest
	if size <= largeGroupSize && g.size.Load() <= largeGroupSize {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	sameGroup := db == g.db && string(name) == g.name // its size is updated even if it has shrunk
	if sameGroup || time.Now().After(g.until) || int64(size) > g.size.Load() {
		g.name = string(name)
		g.db = db
		g.until = time.Now().Add(time.Duration(min(ttl(), 60_000)) * time.Millisecond)
		g.size.Store(int64(size))
	}
}

func (g *largestGroup) finding() health.Finding {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.size.Load() <= largeGroupSize || time.Now().After(g.until) {
		return health.Finding{}
	}
	return health.Finding{
		Name: finding.LargeGroup, Severity: health.Warning,
		Problem: "A key, or a group of keys with one hash tag, takes over 64 KiB. Its commands are slow, and get OOM at the size limit.",
		Detail:  fmt.Sprintf("The largest group is %q in database %d, with %d KiB.", shown([]byte(g.name)), g.db, g.size.Load()>>10),
		Action:  "Drop the hash tag from unrelated keys, or send a large key to --data.",
	}
}
