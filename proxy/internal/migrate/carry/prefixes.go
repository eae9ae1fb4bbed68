package carry

import (
	"bytes"
	"slices"
	"sort"
	"strings"
	"sync"

	"redlock-proxy/redlock/keyspace"
)

// These bound the memory of [Prefixes], and the message in which another proxy receives them.
const (
	maxPrefixes     = 512
	maxPrefixLength = 128
)

// Prefix is the known beginning of a key name that a script computes. It is empty if the script may
// use any key. Unless the script finds its keys by running, it waits for all keys with that prefix.
type Prefix struct {
	Text   []byte // JSON would alter a string that is not UTF-8
	Script string // SHA1
}

// Prefixes remembers the prefixes that scripts have used. If there are too many, it shortens them
// all, so that they never cover fewer keys. It is safe for concurrent use.
type Prefixes struct {
	mu        sync.Mutex
	scripts   map[string]string // by prefix
	shortened int               // bytes taken off maxPrefixLength
}

// Add remembers a prefix, unless it has a whole hash tag: the size of a group is limited anyway.
func (p *Prefixes) Add(prefix []byte, script string) {
	if !bytes.Equal(keyspace.Group(prefix), prefix) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.scripts == nil {
		p.scripts = map[string]string{}
	}
	p.scripts[string(prefix[:min(len(prefix), maxPrefixLength-p.shortened)])] = script
	for len(p.scripts) > maxPrefixes {
		p.shortened++
		for text, sha := range p.scripts {
			if limit := maxPrefixLength - p.shortened; len(text) > limit {
				delete(p.scripts, text)
				p.scripts[text[:limit]] = sha
			}
		}
	}
}

// All returns the prefixes in any order.
func (p *Prefixes) All() (all []Prefix) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for text, script := range p.scripts {
		all = append(all, Prefix{Text: []byte(text), Script: script})
	}
	return all
}

// startingWith returns the part of sorted keys that has a prefix.
func startingWith(keys []string, prefix string) []string {
	first, _ := slices.BinarySearch(keys, prefix)
	keys = keys[first:]
	return keys[:sort.Search(len(keys), func(i int) bool { return !strings.HasPrefix(keys[i], prefix) })]
}
