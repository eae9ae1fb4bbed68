package status

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/internal/finding"
	"redlock-proxy/internal/keyname"
	"redlock-proxy/proxy/internal/redisson"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/keyspace"
)

const largeGroupSize = 64 << 10

// largestGroup is the largest group that this proxy has recently used.
type largestGroup struct {
	size atomic.Int64 // written under mu, so that small groups need not take it

	mu      sync.Mutex
	name    string
	db      int
	markers int       // Redisson's unlock markers, if they explain its size; otherwise 0
	until   time.Time // at most a minute after its last use, because another proxy may have emptied it
}

// NoteGroup records the size of a group that a command has used.
func (j *Journal) NoteGroup(db int, name []byte, size int, keys *keyspace.Keys) {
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
		var ttl int64
		ttl, g.markers = surveyGroup(keys)
		g.until = time.Now().Add(time.Duration(min(ttl, 60_000)) * time.Millisecond)
		g.size.Store(int64(size))
	}
}

// surveyGroup returns the milliseconds until a group's last key expires, and its number of leftover
// unlock markers. A few markers, or fewer than other keys, belong to releases that are under way.
func surveyGroup(keys *keyspace.Keys) (ttl int64, markers int) {
	const fewestLeftover = 100
	others := 0
	keys.EachLife(func(name []byte, life int64) {
		ttl = max(ttl, life)
		if keyname.IsResident(name) {
			markers++
		} else {
			others++
		}
	})
	if markers < max(fewestLeftover, others) {
		return ttl, 0
	}
	return ttl, markers
}

func (g *largestGroup) finding() health.Finding {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.size.Load() <= largeGroupSize || time.Now().After(g.until) {
		return health.Finding{}
	}
	f := health.Finding{
		Name: finding.LargeGroup, Severity: health.Warning,
		Problem: "A key, or a group of keys with one hash tag, takes over 64 KiB. Its commands are slow, and get OOM at the size limit.",
		Detail:  fmt.Sprintf("The largest group is %q in database %d, with %d KiB.", shown([]byte(g.name)), g.db, g.size.Load()>>10),
		Action:  "Drop the hash tag from unrelated keys, or send a large key to --data.",
	}
	if g.markers > 0 {
		f.Detail += fmt.Sprintf(" %d of its keys are unlock markers.", g.markers)
		f.Action = redisson.MarkerAdvice
	}
	return f
}
