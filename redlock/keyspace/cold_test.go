package keyspace

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/redlock"
)

func testGrace(ttl int64) int64 { return ttl / 10 }

// decodeFully is the decoder of release 0.6.0, which builds every key. It also returns all names in
// their stored order. The keys are nil if the value is invalid.
func decodeFully(value []byte, age time.Duration) (k *Keys, names []string) {
	k, d := New([]byte("a"), testGrace), decoder{rest: value}
	if len(value) > 0 && d.byte() != version {
		return nil, nil
	}
	for len(d.rest) > 0 {
		name, e := d.bytes(), fullEntry(&d)
		if names = append(names, string(name)); d.bad || !k.survives(e, age) {
			continue
		}
		if e.runs = true; k.byName[string(name)] != nil {
			d.fail()
		}
		k.byName[string(name)] = e
		k.usage.add(e, name)
	}
	if d.bad {
		return nil, nil
	}
	return k, names
}

func fullEntry(d *decoder) *entry {
	b := d.byte()
	e := &entry{kind: kind(b &^ (endless | granted | plainLock))}
	if b&endless == 0 {
		e.ttl, e.left = int64(d.uint()), d.int()
		if e.ttl <= 0 || e.ttl > redlock.Forever || e.left > e.ttl || e.left < -redlock.Forever {
			d.fail()
		}
	}
	if b&granted != 0 {
		if e.grant = (grant{redlock.GrantID(d.uint()), d.int(), b&plainLock != 0}); e.grant.id == 0 {
			d.fail()
		}
	}
	if e.kind == kindString {
		e.text = d.bytes()
		return e
	}
	n := d.uint()
	if n == 0 || n > uint64(len(d.rest)) || e.kind == anyKind || e.kind > kindHash {
		d.fail()
		return e
	}
	var all []member
	for i := range int(n) {
		if e.kind == kindList {
			e.list = append(e.list, d.bytes())
		} else {
			all = append(all, d.member(e.kind, i))
		}
	}
	if e.listBytes, e.members = lengthOfAll(e.list), newMembers(all); e.kind == kindSorted && !slices.IsSortedFunc(all, compareMembers) {
		d.fail()
	}
	return e
}

// encodeFully is the encoder of release 0.6.0, for keys from decodeFully.
func encodeFully(k *Keys) (value []byte) {
	for _, name := range slices.Sorted(maps.Keys(k.byName)) {
		if value == nil {
			value = []byte{version}
		}
		value = k.byName[name].dump(appendBytes(value, []byte(name)))
	}
	return value
}

// keyActions use the keys x and y in every way that the package offers.
var keyActions = func() (all []func(k *Keys, x, y []byte) any) {
	for _, command := range []string{
		"GET x", "DEL x y", "EXISTS x y", "PTTL x", "TYPE x", "SET x 1", "SET x 2 KEEPTTL", "SET x 3 NX PX 500", "MSET x 1 y 2", "MSETNX x 1 y 2",
		"INCR x", "APPEND x v", "GETDEL x", "GETEX x PX 70", "PEXPIRE x 2000", "PERSIST x", "RENAME x y", "RENAMENX x y", "HSET x f v", "HDEL x f g",
		"HGETALL x", "RPUSH x v", "LPOP x 2", "LMOVE x y LEFT RIGHT", "SADD x v", "SMOVE x y v", "SMEMBERS x", "ZADD x 1 v", "ZPOPMIN x 2",
		"ZUNIONSTORE x 1 y", "ZRANGE x 0 -1",
	} {
		all = append(all, func(k *Keys, x, y []byte) any {
			args := words(strings.Fields(command))
			for i, arg := range args {
				if key, isKey := map[string][]byte{"x": x, "y": y}[string(arg)]; isKey {
					args[i] = key
				}
			}
			return fmt.Sprint(k.Cost(args), string(new(k.Do(args, time.UnixMilli(0))).Append(nil, 2)))
		})
	}
	return append(all,
		func(k *Keys, x, y []byte) any { return []any{k.Hide(x), k.LifeOf(x), k.Over([][]byte{y}), k.Unhide()} },
		func(k *Keys, x, y []byte) any { return k.Restore(x, k.Dump(y), time.Millisecond, false) },
		func(k *Keys, x, y []byte) any { return k.Restore(x, k.Dump(y), 0, true) },
		func(k *Keys, x, y []byte) any { l, _ := k.Lock(y); k.SetLock(x, l); return l },
		func(k *Keys, x, y []byte) any {
			content, _ := k.Content(y)
			return []any{k.Print(x), content}
		},
		func(k *Keys, _, _ []byte) any { k.PadGiven(3); return k.PadNew(5) },
		func(k *Keys, _, _ []byte) any {
			k.Linger(9000, func([]byte, string) bool { return true })
			return k.Next()
		},
		func(k *Keys, _, _ []byte) any { return maps.Collect(k.All()) },
	)
}()

// summary describes all keys, and decodes none.
func summary(k *Keys) string {
	lives := map[string]int64{}
	k.EachLife(func(name []byte, life int64) { lives[string(name)] += life })
	return fmt.Sprint(lives, k.Life(), k.usage, k.HasRunningTTL(), k.Changed(), k.Given(), k.LongestGiven())
}

// compareDecoders runs a program on both decodings of a value. Each action takes three bytes.
func compareDecoders(t *testing.T, value []byte, age time.Duration, program []byte) {
	full, names := decodeFully(value, age)
	lazy, err := Decode([]byte("a"), value, age, testGrace)
	ascending := slices.IsSorted(names) && len(slices.Compact(names)) == len(names)
	if valid := full != nil && ascending; valid != (err == nil) {
		t.Fatalf("Decode(%q): got %v, want valid: %v", value, err, valid)
	} else if !valid {
		return
	}
	// A cold key keeps a number with needless leading zeros. No release writes one.
	unaged, _ := decodeFully(value, 0)
	canonical := bytes.Equal(encodeFully(unaged), value)
	names = append(names, "a", "{a}new", "{a}~")
	for step := 0; ; step, program = step+1, program[3:] {
		if got, want := summary(lazy), summary(full); got != want {
			t.Fatalf("before action %d: got %s, want %s", step, got, want)
		}
		if got, want := lazy.Encode(nil), encodeFully(full); canonical && !bytes.Equal(got, want) {
			t.Fatalf("before action %d: stored %q, want %q", step, got, want)
		}
		if len(program) < 3 {
			return
		}
		action, x, y := keyActions[int(program[0])%len(keyActions)], []byte(names[int(program[1])%len(names)]), []byte(names[int(program[2])%len(names)])
		if got, want := fmt.Sprint(action(lazy, x, y)), fmt.Sprint(action(full, x, y)); got != want {
			t.Fatalf("action %d on %q and %q: got %q, want %q", step, x, y, got, want)
		}
	}
}

// mixedGroup has six keys: each type, with and without a TTL, and a plain lock.
func mixedGroup() []byte {
	k := New([]byte("a"), nil)
	for _, command := range []string{
		"HSET {a}h f v g w", "PEXPIRE {a}h 30000", "ZADD {a}z 1 v -2.5 w", "PEXPIRE {a}z 1000", "RPUSH {a}l v w", "PEXPIRE {a}l 100", "SADD {a}s v w", "INCR {a}c",
	} {
		k.Do(words(strings.Fields(command)), time.UnixMilli(0))
	}
	k.SetLock([]byte("{a}p"), Lock{Token: []byte("token"), ID: 7, Fence: 9, TTL: 9000, Left: 8200, Plain: true})
	return encodeFully(k)
}

func FuzzLazyDecode(f *testing.F) {
	for action := range byte(len(keyActions)) {
		f.Add(mixedGroup(), uint16(action)*30, []byte{action, action, action + 1, 1, action + 2, 7})
	}
	for _, value := range []string{
		"", "\x01", "\x02", "\x01\x00\x81\x00", // no key, another version, the empty name
		"\x01\x01b\x81\x00\x01a\x81\x00", "\x01\x00\x81\x00\x00\x81\x00", // unsorted and repeated names
		"\x01\x81\x00a\x81\x00", "\x01\x01a\x85\x02\x01f\x01v", // a length with a leading zero, a truncated hash
		"\x01\x01a\x84\x02\x01y\x00\x00\x00\x00\x00\x00\x00\x00\x01x\x00\x00\x00\x00\x00\x00\x00\x00", // unsorted members
	} {
		f.Add([]byte(value), uint16(0), []byte{0, 0, 0})
	}
	f.Fuzz(func(t *testing.T, value []byte, age uint16, program []byte) {
		compareDecoders(t, value, time.Duration(age)*time.Millisecond, program)
	})
}

func TestEveryActionOnColdKeysStoresTheSameBytes(t *testing.T) {
	const names = 9
	for _, age := range []time.Duration{0, 105 * time.Millisecond, 2 * time.Second} { // the list is live, in its grace, and gone
		for action := range byte(len(keyActions)) {
			for pair := range byte(names * names) {
				compareDecoders(t, mixedGroup(), age, []byte{action, pair / names, pair % names})
			}
		}
	}
}

func groupOfLocks(n int) []byte {
	k := New([]byte("a"), nil)
	for i := range n {
		name := fmt.Sprint("{a}lock:", i)
		k.Do(words([]string{"HSET", name, "0b6c9a52-7c1e-4f0a-9d43-5e2f8a61c7b9:1", "1"}), time.UnixMilli(0))
		k.Do(words([]string{"PEXPIRE", name, "30000"}), time.UnixMilli(0))
	}
	return k.Encode(nil)
}

func renewOneLock(value []byte) *Keys {
	k, _ := Decode([]byte("a"), value, time.Millisecond, testGrace)
	k.Do(words([]string{"PEXPIRE", "{a}lock:7", "30000"}), time.UnixMilli(0))
	k.Encode(make([]byte, 0, len(value)+16))
	k.HasRunningTTL()
	k.Life()
	return k
}

func TestCommandBuildsOnlyItsOwnKey(t *testing.T) {
	value := groupOfLocks(4000)
	if k := renewOneLock(value); len(k.byName) != 1 || !k.Changed() {
		t.Errorf("got %d decoded keys, want 1", len(k.byName))
	}
	if n := testing.AllocsPerRun(3, func() { renewOneLock(value) }); n > 50 {
		t.Errorf("got %v allocations beside 4,000 keys, want at most 50", n)
	}
}

func TestOneSearchBuildsNoIndex(t *testing.T) {
	var m members
	for i := range 4 * few {
		m.list = append(m.list, member{score: float64(i), name: fmt.Append(nil, i)})
	}
	for i := range 2 * few {
		if got := m.find(fmt.Append(nil, i)); got != i || (m.scores != nil) != (i >= few) {
			t.Fatalf("search %d: got position %d, and an index of %d", i, got, len(m.scores))
		}
	}
}

func BenchmarkCommandOnAGroup(b *testing.B) {
	for _, n := range []int{8, 4000} {
		value := groupOfLocks(n)
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				renewOneLock(value)
			}
		})
	}
}
