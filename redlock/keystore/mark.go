package keystore

import (
	"bytes"
	"slices"
	"time"

	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/register"
)

// A key's state does not show a write that was reverted, or that stored the same value. WATCH
// therefore leaves a mark on the key, and EXEC requires it. Any write of the key removes the
// mark. All watchers of a key share one mark, which also keeps the key frozen.
//
// A mark is stored as the note of a grant that never existed.

// Mark names one mark. A key's next mark has another ID.
type Mark struct {
	Key string
	ID  uint64
}

const (
	markToken = 0 // in place of the hash of a token

	// Every write sends all marks of its group, so their weight is limited. A mark weighs as much as
	// its key's name, and at least minMarkWeight. The limit admits all keys that one connection may watch.
	maxMarkWeight = 1 << 20
	minMarkWeight = 1 << 10
)

func (n *note) isMark() bool { return n.Token == markToken && !n.Adopted }

// findMark returns the mark of a key, or nil.
func findMark(notes []note, key []byte) *note {
	notes = notesOn(notes, key)
	if i := slices.IndexFunc(notes, func(n note) bool { return n.isMark() }); i >= 0 {
		return &notes[i]
	}
	return nil
}

// markID returns the ID of a key's mark, or 0.
func markID(notes []note, key []byte) uint64 {
	if n := findMark(notes, key); n != nil {
		return uint64(n.ID)
	}
	return 0
}

// unmark removes the mark of a key that has been written.
func unmark(notes []note, key []byte) []note {
	if findMark(notes, key) == nil {
		return notes
	}
	return slices.DeleteFunc(notes, func(n note) bool { return n.isMark() && bytes.Equal(n.Key, key) })
}

// Marks shows a task the marks of its keys. It is valid only during a call of [Task.Run].
type Marks struct {
	notes []note
	use   func(key []byte)
}

// Of returns the ID of a key's mark, or 0. That counts as a use of the key.
func (m *Marks) Of(key []byte) uint64 {
	m.use(key)
	return markID(m.notes, key)
}

// MayMark reports whether WATCH can mark a key.
func (s *Store) MayMark(key []byte) bool {
	if masters, _ := s.q.Size(); masters == 2 {
		return false // one of them may have direct clients, which cannot use a frozen key
	}
	// During an upgrade, a mark would make WATCH wait for the register. A consensus key waits anyway.
	return s.Stage() == stage.Unified || s.q.IsConsensusKey(key)
}

// markLife is how long a mark lasts. Tidy neither counts nor cuts a note with less than the note
// margin left, so marks displace no adoption note, in any release.
func (s *Store) markLife() time.Duration { return s.times.NoteMargin() / 2 }

// MarkInterval is how often a watcher must call [Store.KeepMark]. At least twice that time is then left.
func (s *Store) MarkInterval() time.Duration { return s.markLife() / 4 }

// mark makes sure that a key has a mark, and reports whether that has changed the group. On full
// masters it stores nothing, so that WATCH still works.
func (g *group) mark(key []byte) (changed bool) {
	usable := g.view.Unified && g.shows(key) && g.excluded[string(key)] == nil
	if !usable || g.view.Full {
		return false
	}
	if findMark(g.meta.Notes, key) == nil {
		g.makeRoomForMark(key)
		g.meta.Notes = addNote(g.meta.Notes, note{Key: key, Token: markToken, ID: redlock.GrantID(g.s.newID())})
	}
	return g.extendMark(findMark(g.meta.Notes, key))
}

// extendMark renews a mark once it has lost an interval of its life, and reports whether it does.
func (g *group) extendMark(n *note) bool {
	life := g.s.markLife()
	if n.left() >= (life - g.s.MarkInterval()).Milliseconds() {
		return false
	}
	n.Life = n.Age + life.Milliseconds()
	g.freeze(n.Key)
	return true
}

// makeRoomForMark removes the marks that expire first. That is safe: their watchers' EXEC returns nil.
func (g *group) makeRoomForMark(key []byte) {
	for {
		weight, first := max(len(key), minMarkWeight), (*note)(nil)
		for i := range g.meta.Notes {
			if n := &g.meta.Notes[i]; n.isMark() {
				weight += max(len(n.Key), minMarkWeight)
				if first == nil || n.left() < first.left() {
					first = n
				}
			}
		}
		if first == nil || weight <= maxMarkWeight {
			return
		}
		g.meta.Notes = unmark(g.meta.Notes, first.Key)
	}
}

// KeepMark extends a mark that still exists, and then calls done. After a failure the mark may expire.
func (s *Store) KeepMark(m Mark, done func()) {
	key := []byte(m.Key)
	s.submit(&register.Op{Group: keyspace.Group(key), Keys: [][]byte{key}, ReadOnly: true}, func(g *group) register.Result {
		if markID(g.meta.Notes, key) == m.ID && g.extendMark(findMark(g.meta.Notes, key)) {
			return changed(nil)
		}
		return unchanged(nil)
	}, func(register.Result, error) { done() })
}
