package keyspace

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/descriptor"
)

func decoded(t *testing.T, value []byte) *Keys {
	t.Helper()
	k, err := Decode([]byte("g"), value, 0, nil)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func isOOM(r *Reply) bool { return bytes.HasPrefix(r.Text, []byte("OOM ")) }

// Each command runs on a small group, which shows its real growth, and again on the same keys
// with exactly that much room, and with one byte less.
func TestCommandIsRefusedOnlyIfItsGrowthExceedsTheLimit(t *testing.T) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(commands)), func(name string) bool {
		return !commands[name].Does(descriptor.Writes) || name == "spop"
	})
	r, now, refused := &chooser{rand.New(rand.NewPCG(1, 2))}, time.Unix(1, 0), map[string]bool{}
	var value []byte
	for range 8000 {
		for _, args := range r.withContents(r.command(names)) {
			k := decoded(t, value)
			before := k.Size()
			k.Do(words(args), now)
			next := k.Encode(nil)
			if stored := decoded(t, next).Size(); k.Size() != stored {
				t.Fatalf("%q: size %d, but %d when decoded", args, k.Size(), stored)
			}
			refused[args[0]] = checkLimit(t, value, next, k.Size()-before, args, now) || refused[args[0]]
			value = next
		}
	}
	for name := range strings.FieldsSeq("set mset append incr rename hset hincrby lpush lset linsert lmove sadd zadd") {
		if !refused[name] {
			t.Errorf("%s never reached the limit", name)
		}
	}
}

// checkLimit checks a command that turns value into next, and reports whether it needs room.
func checkLimit(t *testing.T, value, next []byte, grown int, args []string, now time.Time) bool {
	t.Helper()
	k := decoded(t, value)
	k.ReserveIn(k.group, maxSize-grown) // beyond the limit if the command shrinks the group
	if r := k.Do(words(args), now); isOOM(&r) || !bytes.Equal(k.Encode(nil), next) {
		t.Fatalf("%q with room for its %d bytes: %s", args, grown, r.Text)
	}
	k = decoded(t, value)
	k.ReserveIn(k.group, maxSize-grown+1)
	r := k.Do(words(args), now)
	if !isOOM(&r) && slices.Contains(args, "g") { // the key that names the group has a reserve
		k = decoded(t, value)
		k.ReserveIn(k.group, maxSize+reserved-grown+1)
		r = k.Do(words(args), now)
	}
	if isOOM(&r) != (grown > 0) || isOOM(&r) && (k.Changed() || !bytes.Equal(k.Encode(nil), value)) {
		t.Fatalf("%q without room for its %d bytes: %q, changed: %v", args, grown, r.Text, k.Changed())
	}
	return grown > 0
}

func TestRescoringDoesNotFillAGroup(t *testing.T) {
	k := New([]byte("g"), nil)
	for _, command := range []string{"ZADD g 1", "ZINCRBY g 1", "ZINCRBY g -2", "ZADD g 5"} {
		for i := range 3000 {
			do(t, k, fmt.Sprintf("%s %040d", command, i))
		}
	}
	if got, want := do(t, k, "ZCOUNT g 5 5"), ":3000\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEachGroupOfAScopeHasItsOwnLimit(t *testing.T) {
	k := New([]byte("full"), nil)
	k.SetScope(&Scope{Use: func([]byte) {}, Write: func([]byte) {}})
	k.ReserveIn(k.group, maxSize)
	do(t, k, "SADD other a b", "RPUSH list a", "SET text "+strings.Repeat("x", maxSize/2))
	for _, command := range []string{"SMOVE other {full}set a", "RPOPLPUSH list {full}list", "RENAME text {full}text", "MSET text 1 {full}text 1"} {
		if r := k.Do(words(strings.Fields(command)), time.Now()); !isOOM(&r) || !bytes.Contains(r.Text, []byte("{full}")) {
			t.Errorf("%s: got %+v, want OOM for {full}", command, r)
		}
	}
}

func TestSmoveDoesNotWriteADestinationThatHasTheMember(t *testing.T) {
	k := New([]byte("g"), nil)
	do(t, k, "SADD {g}from a b", "SADD {g}to a")
	var written []string
	k.SetScope(&Scope{Use: func([]byte) {}, Write: func(name []byte) { written = append(written, string(name)) }})
	do(t, k, "SMOVE {g}from {g}to a", "SMOVE {g}from {g}to b")
	if want := []string{"{g}from", "{g}from", "{g}to"}; !slices.Equal(written, want) {
		t.Errorf("wrote %q, want %q", written, want)
	}
}
