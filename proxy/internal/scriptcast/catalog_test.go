package scriptcast

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"

	"redlock-proxy/internal/descriptor"
)

// fakeCache is a proxy's script cache, with the scope "own".
type fakeCache struct {
	mu    sync.Mutex // guards texts
	texts map[string]bool
}

func (f *fakeCache) caches() Caches {
	f.texts = map[string]bool{}
	return Caches{
		Load: func(text []byte) {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.texts[string(text)] = true
		},
		Flush: func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			clear(f.texts)
		},
		Scope: func() string { return "own" },
	}
}

func (f *fakeCache) all() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Sorted(maps.Keys(f.texts))
}

func (f *fakeCache) has(text string) bool { return slices.Contains(f.all(), text) }

func TestLoadsAndFlushesMayArriveInAnyOrder(t *testing.T) {
	events := map[rune]func(*catalog){
		'b': func(c *catalog) { c.take(script{[]byte("before"), 1}) },
		'f': func(c *catalog) { c.takeFlushes(map[string]stamp{"own": 2}, false) },
		'a': func(c *catalog) { c.take(script{[]byte("after"), 3}) },
	}
	for _, order := range []string{"bfa", "baf", "fba", "fab", "abf", "afb"} {
		var cache fakeCache
		c := newCatalog(cache.caches())
		for _, event := range order {
			events[event](c)
		}
		if got := cache.all(); !slices.Equal(got, []string{"after"}) || len(c.list()) != 1 {
			t.Errorf("%s: the cache has %q and the catalog %v, want only the later script", order, got, c.list())
		}
	}
}

func TestAFastClockReordersNoCommands(t *testing.T) {
	const future = 1 << 61
	var cache fakeCache
	c := newCatalog(cache.caches())
	c.take(script{[]byte("flushed"), future})
	if c.flush(); cache.has("flushed") {
		t.Error("a script from the future has survived a flush")
	}
	c.takeFlushes(map[string]stamp{"own": future + 100}, true)
	if s := c.load([]byte("loaded")); s.Loaded <= future+100 {
		t.Errorf("a load after a flush at %d has the stamp %d", future+100, s.Loaded)
	}
}

func TestOnlyARecentFlushOfTheSameScopeRemovesScriptsOfEval(t *testing.T) {
	for _, tt := range []struct {
		scope        string
		recent, kept bool
	}{{"own", true, false}, {"own", false, true}, {"other", true, true}} {
		var cache fakeCache
		c := newCatalog(cache.caches())
		c.caches.Load([]byte("evaluated"))
		c.takeFlushes(map[string]stamp{tt.scope: 1}, tt.recent)
		if got := cache.has("evaluated"); got != tt.kept {
			t.Errorf("%+v: kept is %v", tt, got)
		}
	}
}

func TestAFullCatalogEvictsTheOldestLoad(t *testing.T) {
	for name, padding := range map[string]int{"count": 0, "bytes": MaxScript - 10} {
		c := newCatalog(new(fakeCache).caches())
		text := func(i int) []byte { return fmt.Append(nil, i, strings.Repeat(" ", padding)) }
		room := min(maxScripts, maxBytes/(padding+4))
		for i := range room {
			c.load(text(i))
		}
		c.load(text(0))
		c.load(text(room))
		if list := c.list(); len(list) != room || list[descriptor.SHA(text(0))] == 0 || list[descriptor.SHA(text(1))] != 0 {
			t.Errorf("%s: got %d scripts, want %d, with the first and without the second", name, len(list), room)
		}
	}
}

func TestAPeersInputIsBounded(t *testing.T) {
	var cache fakeCache
	c := newCatalog(cache.caches())
	c.take(script{make([]byte, MaxScript+1), 1})
	c.take(script{[]byte("overflows"), math.MaxInt64})
	c.take(script{})
	if got := cache.all(); len(got) > 0 {
		t.Errorf("the cache has taken %.20q", got)
	}
	kept := c.load([]byte("kept"))
	c.takeFlushes(map[string]stamp{"own": math.MaxInt64, strings.Repeat("x", maxScopeBytes+1): 1}, true)
	if got := c.lastFlushes(); len(got) > 0 || !cache.has("kept") {
		t.Errorf("invalid flushes were applied: %v", got)
	}
	long := map[string]stamp{}
	for i := range maxScripts + 1 {
		long[descriptor.SHA(fmt.Append(nil, i))] = 1
		c.takeFlushes(map[string]stamp{fmt.Sprint(i): stamp(i + 1)}, true)
	}
	if got := len(c.lastFlushes()); got != maxScopes {
		t.Errorf("got %d scopes, want %d", got, maxScopes)
	}
	if got := append(c.lacking(long), c.lacking(map[string]stamp{"no digest": 1})...); len(got) > 0 {
		t.Errorf("%d scripts of invalid lists are wanted", len(got))
	}
	if got := len(c.page(slices.Repeat([]string{descriptor.SHA(kept.Text)}, 10*maxPage))); got != maxPage {
		t.Errorf("got a page of %d scripts, want %d", got, maxPage)
	}
}
