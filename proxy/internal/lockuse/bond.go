package lockuse

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/keystore"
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

// maxTagData is how many non-lock keys under a hash tag can belong to its lock. That is enough for
// a counter, a waiting list and a signal.
const maxTagData = 8

// bindTags adds a bond for each hash tag of a lock, with all keys that have this tag. Applications
// give keys one tag in order to use them together, and that script may not have run during the window.
// A tag that is only a key prefix gets no bond, and its families are marked instead.
func (j *judge) bindTags() {
	byTag := map[string][]*key{}
	for _, k := range j.keys {
		if tag := keyspace.Group(k.name); len(tag) < len(k.name) {
			byTag[string(tag)] = append(byTag[string(tag)], k)
		}
	}
	mayBeLock := func(k *key) bool { return j.all[k.shape].rank != notLock }
	for _, keys := range byTag {
		switch {
		case j.isKeyPrefix(keys):
			for _, k := range keys {
				j.all[k.shape].prefixed = true
			}
		case len(keys) > 1 && slices.ContainsFunc(keys, mayBeLock):
			j.ties = append(j.ties, bond{keys: keys})
		}
	}
}

// isKeyPrefix reports whether the keys of one hash tag include a job queue or much data. An
// application then puts that tag before all of its keys, as Hangfire does.
func (j *judge) isKeyPrefix(keys []*key) bool {
	var locks, possibleLocks, data int
	for _, k := range keys {
		switch f := j.all[k.shape]; {
		case f.stays != "":
			return true
		case f.rank == certain, f.named:
			locks++
		case f.rank == possible:
			possibleLocks++
		default:
			data++
		}
	}
	if locks > 0 { // otherwise they may be the holders of one semaphore
		data += possibleLocks
	}
	return data > maxTagData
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
