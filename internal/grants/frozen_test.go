package grants

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

func TestFrozenEntryBelongsToOneKeyAndEnds(t *testing.T) {
	db, key := DB{Table: New()}, []byte("counter")
	NoteFrozen(db, key, time.Hour, 5000)
	if !IsFrozen(db, key, time.Hour+4999*time.Millisecond) || IsFrozen(db, key, time.Hour+5*time.Second) {
		t.Error("the entry does not last for five seconds")
	}
	if IsFrozen(DB{db.Table, 1}, key, time.Hour) {
		t.Error("another database has the entry")
	}
	for i := range 8 * len(db.frozen) { // some share its slot
		other := fmt.Append(nil, "lock:", i)
		if IsFrozen(db, other, time.Hour) {
			t.Fatalf("%s has an entry", other)
		}
		NoteFrozen(db, other, time.Hour, 0)
	}
	if !IsFrozen(db, key, time.Hour) {
		t.Error("the removal of another key has removed the entry")
	}
	if NoteFrozen(db, key, time.Hour, 0); IsFrozen(db, key, time.Hour) {
		t.Error("the entry was not removed")
	}
}

func TestFrozenEntriesNeedNoMemory(t *testing.T) {
	db, key := DB{Table: New()}, []byte{0, 0, 0}
	note := func() {
		key[2]++ // each run has new keys
		for i := range 4 * len(db.frozen) {
			key[0], key[1] = byte(i), byte(i>>8)
			NoteFrozen(db, key, 0, 5000)
		}
	}
	// The count includes the runtime's own goroutines, whose rare allocations the average rounds away.
	if n := testing.AllocsPerRun(20, note); n != 0 || !IsFrozen(db, key, 0) {
		t.Errorf("got %v allocations, want none and an entry for the last key", n)
	}
}

func TestFrozenEntriesAreSharedSafely(t *testing.T) {
	db, key := DB{Table: New()}, []byte("counter")
	var writers sync.WaitGroup
	for life := range int64(4) {
		writers.Go(func() {
			for range 1000 {
				if NoteFrozen(db, key, 0, 1+life); !IsFrozen(db, key, 0) {
					t.Error("a concurrent write has hidden the entry")
				}
			}
		})
	}
	writers.Wait()
}
