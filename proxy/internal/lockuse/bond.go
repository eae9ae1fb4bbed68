package lockuse

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/keystore"
	"redlock-proxy/resp/keyspace"
)

// bond is the keys of a unit that has several. They must be on one side.
type bond struct {
	keys    []*key
	workers []workerName
}

// bind records that a unit uses some keys together.
func (r *Recognizer) bind(u *unit, keys []*key) {
	b := bond{keys: keys, workers: findWorkers(u, keys)}
	r.bonds = append(r.bonds, b)
	u.span.markSpanning()
	if u.writes && len(keys) > keystore.MaxGroups && b.groups() > keystore.MaxGroups {
		for _, k := range keys {
			k.unserved = fmt.Sprintf("one script or transaction uses more than %d keys without a common hash tag", keystore.MaxGroups)
		}
	}
}

func (b *bond) groups() int {
	groups := map[string]bool{}
	for _, k := range b.keys {
		groups[string(keyspace.Group(k.name))] = true
	}
	return len(groups)
}

// tagBonds returns a bond for each hash tag of a lock, with all keys that have this tag. Applications
// give keys one tag in order to use them together, and that script may not have run during the window.
func (r *Recognizer) tagBonds(all map[string]*family) (bonds []bond) {
	byTag := map[string][]*key{}
	for _, k := range r.keys {
		if tag := keyspace.Group(k.name); len(tag) < len(k.name) {
			byTag[string(tag)] = append(byTag[string(tag)], k)
		}
	}
	mayBeLock := func(k *key) bool { return all[k.shape].rank != notLock }
	for _, keys := range byTag {
		if len(keys) > 1 && slices.ContainsFunc(keys, mayBeLock) {
			bonds = append(bonds, bond{keys: keys})
		}
	}
	return bonds
}

// span is the keys that the commands of a unit have used, without those that it only declares.
type span struct {
	keys       map[*key]bool
	structured bool // the unit has changed a counter or a collection
}

// add records a command on a key.
func (s *span) add(k *key, d *descriptor.Descriptor, e effect) {
	if bytes.HasPrefix(k.name, []byte("lock-signal:")) { // the proxy serves python-redis-lock's signal without a transaction
		return
	}
	if s.keys == nil {
		s.keys = map[*key]bool{}
	}
	s.keys[k] = true
	isCollection := d.In("hash") || d.In("list") || d.In("set") || d.In("sortedset")
	if !s.structured {
		s.structured = e&counts != 0 || isCollection && d.Does(descriptor.Writes)
	}
}

// markSpanning marks the keys of a complete unit if the masters would run it as a transaction on
// several groups. Plain string locks need none.
func (s *span) markSpanning() {
	used := bond{keys: slices.Collect(maps.Keys(s.keys))}
	if !s.structured || used.groups() < 2 {
		return
	}
	for _, k := range used.keys {
		k.evidence |= spansGroups
	}
}
