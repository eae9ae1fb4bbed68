package keystore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/register"
)

// groupAfter decodes the value of a group some time after it was written.
func groupAfter(t *testing.T, value []byte, age time.Duration) *group {
	t.Helper()
	g := &group{s: offline, view: &register.View{Group: []byte("g"), Unified: true}}
	if err := g.decode(g.view.Group, value, age, offline.grace); err != nil {
		t.Fatal(err)
	}
	return g
}

func TestMarkExpiresAndIsNoAdoptionNote(t *testing.T) {
	key, g := []byte("g"), groupAfter(t, nil, 0)
	if !g.mark(key) || g.mark(key) {
		t.Fatal("want only the first of two watchers to write")
	}
	if g.Ignores(key, nil, redlock.GrantID(markID(g.meta.Notes, key))) {
		t.Error("the mark voids a grant")
	}
	if countLasting(g.meta.Notes, offline.times.NoteMargin().Milliseconds()) > 0 {
		t.Error("the mark counts towards the adoption notes that Tidy keeps")
	}
	if _, wait := g.Awaited(); wait > 0 {
		t.Errorf("a delayed restart waits %d ms for the mark", wait)
	}
	if life := groupAfter(t, g.encode(nil), offline.markLife()).Life(); life > 0 {
		t.Errorf("the group is kept for %d ms after the end of its mark", life)
	}
}

func TestGroupDropsItsOldestMarkAtTheLimit(t *testing.T) {
	for size, limit := range map[int]int{30: 1024, 16 << 10: 64} {
		// A view names resident keys without a Prepare.
		name := func(i int) []byte {
			return fmt.Appendf(nil, "redisson_unlock_latch:{g}%04d%s", i, strings.Repeat("x", size-29))
		}
		g := groupAfter(t, nil, 0)
		g.mark(name(limit))
		g = groupAfter(t, g.encode(nil), time.Second)
		for i := range limit {
			g.mark(name(i))
		}
		if got := len(g.meta.Notes); got != limit || findMark(g.meta.Notes, name(limit)) != nil {
			t.Errorf("names of %d bytes: got %d marks, want %d without the oldest", size, got, limit)
		}
	}
}

// The tasks of a transaction share a workspace, and their patches are applied only afterwards.
func TestLaterTaskOfATransactionFindsTheMarkRemoved(t *testing.T) {
	key, g := []byte("g"), groupAfter(t, nil, 0)
	g.mark(key)
	w := offline.load(snapshots{"g": g.snapshot([][]byte{key}).Reply.(*snapshot)})
	w.unified = true
	var marks Marks
	isMarked := &Task{Marks: &marks, Run: func(*keyspace.Keys) any { return marks.Of(key) != 0 }}
	before := w.run(isMarked).Reply
	w.run(&Task{Run: func(keys *keyspace.Keys) any { return keys.Do([][]byte{[]byte("INCR"), key}, time.Time{}) }})
	w.keys.Next()
	if after := w.run(isMarked).Reply; before != true || after != false {
		t.Errorf("marked before and after the write: got %v and %v, want true and false", before, after)
	}
}
