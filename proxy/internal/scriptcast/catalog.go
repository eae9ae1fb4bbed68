package scriptcast

import (
	"maps"
	"slices"
	"sync"
	"time"

	"redlock-proxy/internal/descriptor"
)

// Bounds of a catalog. When it is full, it evicts the script whose last load is the oldest.
const (
	maxScripts    = 1024
	maxBytes      = 4 << 20
	maxScopes     = 64
	maxScopeBytes = 512
)

// stamp orders loads and flushes. It is the time in microseconds, but later than every stamp that
// its proxy has seen, so a slow clock cannot reorder the commands of a client.
type stamp int64

// valid rejects a missing stamp, and one whose successors could overflow.
func (s stamp) valid() bool { return s > 0 && s < 1<<62 }

// script is a loaded script.
type script struct {
	Text   []byte `json:",omitempty"`
	Loaded stamp  `json:",omitempty"`
}

// catalog holds the loaded scripts that other proxies can fetch, and applies each change to the
// proxy's caches. It is safe for concurrent use.
type catalog struct {
	caches Caches

	mu      sync.Mutex        // guards the rest, and orders the changes of the caches
	scripts map[string]script // by SHA1
	bytes   int               // of their texts
	flushes map[string]stamp  // the last of each scope, including others', whose proxies may all restart
	latest  stamp
}

func newCatalog(caches Caches) *catalog {
	return &catalog{caches: caches, scripts: map[string]script{}, flushes: map[string]stamp{}}
}

// next returns a new stamp. The mutex is held.
func (c *catalog) next() stamp {
	c.latest = max(c.latest+1, stamp(time.Now().UnixMicro()))
	return c.latest
}

// load adds a script that a client has just sent, and keeps text.
func (c *catalog) load(text []byte) script {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := script{Text: text, Loaded: c.next()}
	c.add(s)
	return s
}

// take adds those of another proxy's scripts that were not flushed. A list has all of them or none,
// because this proxy may be the only one left to offer them.
func (c *catalog) take(scripts ...script) {
	c.mu.Lock()
	defer c.mu.Unlock()
	flushed := c.flushes[c.caches.Scope()]
	for _, s := range scripts {
		if len(s.Text) <= MaxScript && s.Loaded.valid() && s.Loaded > flushed {
			c.latest = max(c.latest, s.Loaded)
			c.add(s)
		}
	}
}

// add is called with the mutex held.
func (c *catalog) add(s script) {
	c.caches.Load(s.Text)
	sha := descriptor.SHA(s.Text)
	s.Loaded = max(s.Loaded, c.scripts[sha].Loaded)
	c.remove(sha)
	c.scripts[sha], c.bytes = s, c.bytes+len(s.Text)
	for len(c.scripts) > maxScripts || c.bytes > maxBytes {
		c.remove(c.oldest())
	}
}

func (c *catalog) remove(sha string) {
	c.bytes -= len(c.scripts[sha].Text)
	delete(c.scripts, sha)
}

func (c *catalog) oldest() (sha string) {
	var loaded stamp
	for other, s := range c.scripts {
		if sha == "" || s.Loaded < loaded {
			sha, loaded = other, s.Loaded
		}
	}
	return sha
}

// flush follows a client's SCRIPT FLUSH, and returns it for the other proxies.
func (c *catalog) flush() map[string]stamp {
	c.mu.Lock()
	defer c.mu.Unlock()
	flush := map[string]stamp{c.caches.Scope(): c.next()}
	c.merge(flush, true)
	return flush
}

// takeFlushes applies another proxy's flushes. They are recent if a client is waiting for them.
func (c *catalog) takeFlushes(flushes map[string]stamp, recent bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(flushes) <= maxScopes {
		c.merge(flushes, recent)
	}
}

// merge is called with the mutex held.
func (c *catalog) merge(flushes map[string]stamp, recent bool) {
	own := c.caches.Scope()
	for scope, at := range flushes {
		if at.valid() && len(scope) <= maxScopeBytes {
			c.noteFlush(scope, at)
		}
	}
	at, before := flushes[own], len(c.scripts)
	if !at.valid() {
		return
	}
	for sha, s := range c.scripts {
		if s.Loaded <= at {
			c.remove(sha)
		}
	}
	// The caches also hold the scripts of EVAL, which clients may have sent long after an old flush.
	if recent || len(c.scripts) < before {
		c.caches.Flush()
		for _, s := range c.scripts {
			c.caches.Load(s.Text)
		}
	}
}

// noteFlush forgets the oldest flush if there are too many. The mutex is held.
func (c *catalog) noteFlush(scope string, at stamp) {
	c.flushes[scope], c.latest = max(c.flushes[scope], at), max(c.latest, at)
	if len(c.flushes) > maxScopes {
		oldest := slices.Min(slices.Collect(maps.Values(c.flushes)))
		maps.DeleteFunc(c.flushes, func(_ string, at stamp) bool { return at == oldest })
	}
}

func (c *catalog) lastFlushes() map[string]stamp {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.flushes)
}

// list returns the stamp of each script by its SHA1.
func (c *catalog) list() map[string]stamp {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := make(map[string]stamp, len(c.scripts))
	for sha, s := range c.scripts {
		list[sha] = s.Loaded
	}
	return list
}

// lacking returns the scripts of another proxy's list that this one should fetch.
func (c *catalog) lacking(list map[string]stamp) (digests []string) {
	if len(list) > maxScripts {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	flushed := c.flushes[c.caches.Scope()]
	for sha, loaded := range list {
		if _, has := c.scripts[sha]; !has && len(sha) == descriptor.SHALength && loaded > flushed {
			digests = append(digests, sha)
		}
	}
	return digests
}

// page returns as many of the first scripts as fit into a message. A missing one is zero.
func (c *catalog) page(digests []string) (page []script) {
	c.mu.Lock()
	defer c.mu.Unlock()
	size := 0
	for _, sha := range digests[:min(len(digests), maxPage)] {
		s := c.scripts[sha]
		if size += len(s.Text); size > MaxScript {
			break
		}
		page = append(page, s)
	}
	return page
}
