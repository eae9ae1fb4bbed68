package lockuse

import (
	"maps"
	"slices"
	"strings"
	"unicode"

	"redlock-proxy/proxy/internal/keyshape"
	"redlock-proxy/resp/keyspace"
)

// rank says how sure it is that a family is a lock.
type rank uint8

const (
	notLock rank = iota
	unverified
	possible
	certain
)

// family is the keys of one shape.
type family struct {
	shape    string
	evidence evidence
	named    bool // like a lock
	rank     rank

	patterns    []string // the remaining candidates, best first
	veto        veto     // of its own shape
	widenedFrom string   // the pattern that a prefix has replaced
}

func (f *family) has(e evidence) bool { return f.evidence&e == e }

// isField reports whether the lock is only a field of the key.
func (f *family) isField() bool { return f.has(fieldAcquired) && !f.has(acquired) }

// deservesMention reports whether a rejected family looks enough like a lock to be listed.
func (f *family) deservesMention() bool {
	return f.named || f.has(acquired|tokenChecked) || f.evidence&(acquired|fieldAcquired|tokenChecked) != 0 && !f.veto.isData
}

// classify returns the family's rank, and the reason in words.
func (f *family) classify() (rank, string) {
	switch {
	case f.has(ownerChecked):
		return certain, "released or extended after an owner check"
	case f.has(fieldLocked) && f.isField():
		return certain, "" // always rejected, with a reason
	case f.has(overwritten) && f.named:
		return unverified, "" // always rejected, with a reason
	case f.has(overwritten):
		return notLock, ""
	case f.has(acquired|released|fetched) && !f.named:
		return possible, "acquired and released, but also read like a cache entry"
	case f.has(acquired | released):
		return certain, "acquired and released"
	case f.has(acquired) && f.named:
		return certain, "acquired, and named like a lock"
	case f.has(acquired):
		return possible, "acquired, but never released"
	case f.has(fieldAcquired | released):
		return certain, ""
	case f.named && f.has(persistent):
		return unverified, "its name; it has no TTL"
	case f.named:
		return unverified, "its name"
	}
	return notLock, ""
}

// families groups the keys by shape.
func (r *Recognizer) families() map[string]*family {
	all := map[string]*family{}
	for _, k := range r.keys {
		if k.isPartial() {
			continue
		}
		if all[k.shape] == nil {
			all[k.shape] = &family{shape: k.shape, named: keyshape.SoundsLikeLock(k.shape)}
		}
		all[k.shape].evidence |= k.evidence
	}
	for _, f := range all {
		if f.has(scriptWritten) && !f.has(acquired) {
			f.evidence |= overwritten
		}
		f.rank, _ = f.classify()
	}
	return all
}

// candidates returns the families of one rank, sorted, each with its patterns.
func candidates(all map[string]*family, of rank) (list []*family) {
	siblings := map[string]int{}
	for _, shape := range slices.Sorted(maps.Keys(all)) {
		if f := all[shape]; f.rank == of {
			list = append(list, f)
			for _, pattern := range widerPatterns(shape) {
				siblings[pattern]++
			}
		}
	}
	for _, f := range list {
		f.patterns = slices.DeleteFunc(widerPatterns(f.shape), func(pattern string) bool { return siblings[pattern] < 2 })
		f.patterns = append(f.patterns, f.shape)
		if tag := string(keyspace.Group([]byte(f.shape))); tag != f.shape {
			f.patterns = append(f.patterns, tag)
		}
	}
	return list
}

// widerPatterns replaces one segment at a time, for IDs that are words. The first segment
// and the word "lock" stay.
func widerPatterns(shape string) (patterns []string) {
	segments := strings.Split(shape, ":")
	for i := len(segments) - 1; i > 0; i-- {
		wider := slices.Clone(segments)
		wider[i] = "*"
		if pattern := strings.Join(wider, ":"); keyshape.SoundsLikeLock(pattern) && !strings.ContainsAny(segments[i], "{}") {
			patterns = append(patterns, pattern)
		}
	}
	return patterns
}

func hasFixedPart(pattern string) bool { return strings.ContainsFunc(pattern, unicode.IsLetter) }
