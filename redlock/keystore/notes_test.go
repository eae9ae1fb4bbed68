package keystore

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/register"
)

func TestNotesSurviveEncoding(t *testing.T) {
	added := []note{
		{Key: []byte("b"), Token: 1<<64 - 1, ID: 1 << 62, Adopted: true, Age: 5, Life: redlock.Forever},
		{Key: []byte("b"), Life: 9},
		{Key: []byte("c"), Life: 9},
		{Key: []byte{}, Life: 9},
	}
	stored := Contents{Keys: keyspace.New([]byte("b"), nil), meta: metadata{Intent: &intent{ID: 1}}}
	stored.Keys.SetLock([]byte("b"), keyspace.Lock{Token: []byte("x"), TTL: 9, Left: 9})
	for _, n := range added {
		stored.meta.Notes = addNote(stored.meta.Notes, n)
	}
	read, err := Inspect(stored.encode(nil), 0, nil)
	if err != nil || !reflect.DeepEqual(read.meta, stored.meta) || read.Keys.Life() != 9 {
		t.Fatalf("got %+v, %v; want %+v", read, err, stored)
	}
	if got := notesOn(read.meta.Notes, []byte("b")); !reflect.DeepEqual(got, added[:2]) {
		t.Errorf("notes on b: got %+v, want %+v", got, added[:2])
	}
	one := added[0].encode(nil)
	for n := 1; n < len(one); n++ {
		if _, err := Inspect(one[:n], 0, nil); err == nil {
			t.Errorf("%d of %d bytes were accepted", n, len(one))
		}
	}
}

func TestLargeGroupHasMoreTimeToReply(t *testing.T) {
	for size, want := range map[int]int64{1000: 0, 512 << 10: 256} {
		value := runTasks([]any{commandTask("SET {g}other "+strings.Repeat("x", size), false)}, nil)[0].Value
		r := offline.runSteps([]any{commandTask("SET g x PX 60000", false)}, value, 0, &register.View{Group: []byte("g"), Unified: true})[0]
		read, err := Inspect(r.Value, 0, nil)
		if err != nil || r.Allowance != want || read.Keys.LifeOf([]byte("g")) != 60000+want {
			t.Errorf("%d bytes: got an allowance of %d ms, %v; want %d ms that are added to the TTL", size, r.Allowance, err, want)
		}
	}
}

func TestTidyingIsSplitIntoSmallRounds(t *testing.T) {
	keys := keyMap{}
	for i := range tidyKeys + 1 {
		keys.add(bytes.Repeat([]byte("{g}"), i+1))
	}
	if first, second := len(keys.take("g", tidyKeys)), len(keys.take("g", tidyKeys)); first != tidyKeys || second != 1 || len(keys) != 0 {
		t.Errorf("took %d and %d keys, and %d groups are left", first, second, len(keys))
	}
}
