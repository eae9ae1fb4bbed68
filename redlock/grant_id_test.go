package redlock

import (
	"encoding/binary"
	"sync"
	"testing"
	"time"
)

func TestGrantIDsNeverRepeatOnAKey(t *testing.T) {
	type use struct {
		key byte
		id  GrantID
	}
	var seen sync.Map
	var callers sync.WaitGroup
	for range 2 {
		q := New(Config{Clock: SystemClock(), OpTimeout: time.Second})
		for range 4 {
			callers.Go(func() {
				for i := range 2000 {
					key := byte(i % 7)
					if _, repeated := seen.LoadOrStore(use{key, q.sharedID([]byte{key})}, nil); repeated {
						t.Errorf("key %d got an ID twice", key)
						return
					}
				}
			})
		}
	}
	callers.Wait()
}

// The simulation cannot replay a schedule if a group's size depends on chance.
func TestGrantIDsHaveOneEncodedLength(t *testing.T) {
	for range 2000 {
		id := uint64(randomID())
		if got := len(binary.AppendUvarint(nil, id)); got != 9 || id > 1<<62 {
			t.Fatalf("ID %#x takes %d bytes, want 9 bytes and room to count on", id, got)
		}
	}
}
