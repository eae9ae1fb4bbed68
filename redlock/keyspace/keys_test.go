package keyspace

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/redlock"
)

// do runs commands that have to succeed.
func do(t *testing.T, k *Keys, commands ...string) (last string) {
	t.Helper()
	for _, c := range commands {
		r := k.Do(words(strings.Fields(c)), time.Now())
		if last = string(r.Append(nil, 2)); r.Kind == Error {
			t.Fatalf("%s: %s", c, last)
		}
	}
	return last
}

func TestGroupIsTheHashTag(t *testing.T) {
	for key, want := range map[string]string{
		"a": "a", "": "", "{a}": "a", "x{a}y": "a", "{a}{b}": "a", "{}a": "{}a", "{a": "{a", "a}{b}": "b", "{{a}}": "{a",
	} {
		if got := Group([]byte(key)); string(got) != want {
			t.Errorf("%q: %q, want %q", key, got, want)
		}
	}
}

func TestKeyIsThereUntilItsGraceIsOver(t *testing.T) {
	grace := func(ttl int64) int64 { return ttl / 10 }
	k := New([]byte("a"), grace)
	do(t, k, "HSET a f v", "PEXPIRE a 1000", "SET {a}b 1 PX 300")
	if k.Life() != 1100 {
		t.Errorf("life of %d ms", k.Life())
	}
	value := k.Encode(nil)
	for _, test := range []struct {
		age          time.Duration
		exists, pttl string
	}{
		{0, ":2", ":1000"},
		{329 * time.Millisecond, ":2", ":671"},
		{330 * time.Millisecond, ":1", ":670"},
		{999 * time.Millisecond, ":1", ":1"},
		{1099 * time.Millisecond, ":1", ":1"},
		{1100 * time.Millisecond, ":0", ":-2"},
	} {
		k, err := Decode([]byte("a"), value, test.age, grace)
		if err != nil {
			t.Fatal(err)
		}
		exists, pttl := do(t, k, "EXISTS a {a}b"), do(t, k, "PTTL a")
		if exists != test.exists+"\r\n" || pttl != test.pttl+"\r\n" || k.Changed() {
			t.Errorf("after %v: %q, %q", test.age, exists, pttl)
		}
	}

	// Being stored again gives it no new grace.
	k, _ = Decode([]byte("a"), value, 500*time.Millisecond, grace)
	value = k.Encode(nil)
	if k, _ = Decode([]byte("a"), value, 599*time.Millisecond, grace); k.Life() != 1 {
		t.Errorf("%d ms left", k.Life())
	}
	if k, _ = Decode([]byte("a"), value, 600*time.Millisecond, grace); k.Life() != 0 || len(k.Encode(nil)) != 0 {
		t.Errorf("%d ms left", k.Life())
	}
}

func TestLifeOfWhatHasNoEnd(t *testing.T) {
	k := New([]byte("a"), nil)
	if k.Life() != 0 {
		t.Errorf("nothing lives for %d ms", k.Life())
	}
	do(t, k, "SET a 1 PX 5000", "INCR {a}n")
	if k.Life() != redlock.Forever {
		t.Errorf("life of %d ms", k.Life())
	}
	do(t, k, "PEXPIRE {a}n 9223370000000000") // nobody will see that
	if got := do(t, k, "PTTL {a}n"); got != ":-1\r\n" {
		t.Errorf("TTL %q", got)
	}
}

// The tests of node-redlock extend a lock by three tenths of JavaScript's largest safe integer.
func TestTTLOfNodeRedlockIsKept(t *testing.T) {
	k := New([]byte("a"), nil)
	if got, want := do(t, k, "SET a 1 PX 2702159776422297", "PTTL a"), ":2702159776422297\r\n"; got != want {
		t.Errorf("got TTL %q, want %q", got, want)
	}
}

func TestGivenIsTheShortestTTLThatIsOfUse(t *testing.T) {
	k := New([]byte("a"), nil)
	for _, test := range []struct {
		command string
		given   int64
	}{
		{"SET a 1", redlock.Forever},
		{"SET {a}short 1 PX 1", redlock.Forever},
		{"SET {a}b 1 PX 3000", 3000},
		{"SET {a}c 1 PX 200", 200},
	} {
		if do(t, k, test.command); k.Given() != test.given {
			t.Errorf("after %s: %d, want %d", test.command, k.Given(), test.given)
		}
	}
}

func TestChangedOnlyIfSomethingIs(t *testing.T) {
	k := New([]byte("a"), nil)
	do(t, k, "HSET a f 1", "SADD {a}s x", "ZADD {a}z 1 x", "RPUSH {a}l x", "SET {a}t 1")
	value := k.Encode(nil)
	for command, changes := range map[string]bool{
		"HGETALL a": false, "HDEL a none": false, "HDEL a f": true, "HSETNX a f 2": false, "SADD {a}s x": false, "SREM {a}s x": true,
		"ZADD {a}z 1 x": false, "ZADD {a}z 2 x": true, "ZADD {a}z NX 2 x": false, "LPOP {a}l": true, "LPOP {a}none": false, "LTRIM {a}l 0 5": false,
		"SET {a}t 2 NX": false, "DEL {a}none": false, "PEXPIRE {a}t 5 XX": false, "PERSIST {a}t": false, "HINCRBY a f 1": true,
	} {
		k, err := Decode([]byte("a"), value, 0, nil)
		if err != nil {
			t.Fatal(err)
		}
		if do(t, k, command); k.Changed() != changes {
			t.Errorf("%s: changed %v", command, k.Changed())
		}
	}
}

func TestPushedAreTheKeysThatGotElements(t *testing.T) {
	k := New([]byte("a"), nil)
	do(t, k, "HSET a f 1", "RPUSH {a}l x y", "LPOP {a}l", "LPUSHX {a}m x", "ZADD {a}z 1 x", "ZADD {a}z 2 x", "LMOVE {a}l {a}m LEFT LEFT")
	var got []string
	for _, key := range k.Pushed() {
		got = append(got, string(key))
	}
	if strings.Join(got, " ") != "{a}l {a}z {a}m" {
		t.Errorf("%q", got)
	}
}

// The owner of the scope must learn of each key, or it would not load its group.
func TestScopeLearnsOfKeysInOtherGroups(t *testing.T) {
	for command, want := range map[string]string{
		"GET b": "b", "MSET a 1 b 2": "a b", "RENAME a b": "a b", "LMOVE a b LEFT LEFT": "a b", "DEL a {a}b {b}a": "a {a}b {b}a", "ZUNIONSTORE a 1 b": "a b",
	} {
		k, used := New([]byte("a"), nil), map[string]bool{}
		k.SetScope(&Scope{Use: func(name []byte) { used[string(name)] = true }, Write: func([]byte) {}})
		k.Do(words(strings.Fields(command)), time.Now())
		if got := strings.Join(slices.Sorted(maps.Keys(used)), " "); got != want {
			t.Errorf("%s: used %q, want %q", command, got, want)
		}
	}
}

func TestGroupIsBounded(t *testing.T) {
	k := New([]byte("a"), nil)
	half := make([]byte, maxSize/2)
	if r := k.Do([][]byte{[]byte("set"), []byte("a"), half}, time.Now()); r.Kind == Error {
		t.Fatalf("%s", r.Text)
	}
	k, _ = Decode([]byte("a"), k.Encode(nil), 0, nil)
	if r := k.Do([][]byte{[]byte("append"), []byte("a"), half}, time.Now()); !strings.HasPrefix(string(r.Text), "OOM ") {
		t.Errorf("%+v", r)
	}
	if do(t, k, "DEL a"); len(k.Encode(nil)) != 0 {
		t.Error("cannot be made smaller")
	}
}

func TestPlainLockAmongOtherTypes(t *testing.T) {
	k := New([]byte("a"), nil)
	k.SetLock([]byte("a"), Lock{Token: []byte("token"), TTL: 5000, Left: 5000, Plain: true})
	if got := do(t, k, "EXISTS a") + do(t, k, "PTTL a") + do(t, k, "GET a"); got != ":1\r\n:5000\r\n$5\r\ntoken\r\n" {
		t.Errorf("%q", got)
	}
	if r := k.Do(words([]string{"HGET", "a", "f"}), time.Now()); string(r.Text) != WrongType {
		t.Errorf("%s", r.Text)
	}
}

// Large collections are searched by an index, which has to follow every change.
func TestManyMembers(t *testing.T) {
	k := New([]byte("a"), nil)
	for i := range 500 {
		name := strings.Repeat("x", i%7) + string(rune('A'+i))
		do(t, k, "ZADD a "+strings.Repeat("1", i%5+1)+" "+name, "HSET {a}h "+name+" 1")
	}
	for i := range 500 {
		name := strings.Repeat("x", i%7) + string(rune('A'+i))
		if i%3 == 0 {
			if got := do(t, k, "ZINCRBY a 3 "+name) + do(t, k, "ZREM a "+name) + do(t, k, "HDEL {a}h "+name); !strings.HasSuffix(got, ":1\r\n:1\r\n") {
				t.Fatalf("%d: %q", i, got)
			}
		} else if got := do(t, k, "HEXISTS {a}h "+name); got != ":1\r\n" {
			t.Fatalf("%d: %q", i, got)
		}
	}
	if got := do(t, k, "ZCARD a") + do(t, k, "HLEN {a}h"); got != ":333\r\n:333\r\n" {
		t.Errorf("%q", got)
	}
}

func FuzzDecode(f *testing.F) {
	k := New([]byte("a"), nil)
	k.Do(words([]string{"SET", "a", "1", "PX", "1000"}), time.Now())
	f.Add(k.Encode(nil))
	k.Do(words([]string{"HSET", "{a}h", "f", "v", "g", "w"}), time.Now())
	k.Do(words([]string{"ZADD", "{a}z", "1", "x", "-2.5", "y"}), time.Now())
	k.Do(words([]string{"RPUSH", "{a}l", "x", "y"}), time.Now())
	k.Do(words([]string{"SADD", "{a}s", "x", "y"}), time.Now())
	f.Add(k.Encode(nil))
	f.Add([]byte("\x01\x0100"))                        // a key of an unknown type
	f.Add([]byte("\x01\x01a\x61\x7d\x6c\x00\x00\x00")) // a plain lock whose grant ID is 0
	f.Fuzz(func(t *testing.T, value []byte) {
		k, err := Decode([]byte("a"), value, time.Millisecond, nil)
		if err != nil {
			return
		}
		encoded := k.Encode(nil)
		again, err := Decode([]byte("a"), encoded, 0, nil)
		if err != nil || string(again.Encode(nil)) != string(encoded) {
			t.Fatalf("%q became %q: %v", value, encoded, err)
		}
		for name := range maps.Collect(k.All()) {
			for _, command := range []string{"ZADD # 1 x", "ZREM # x y", "HSET # f v", "HDEL # f", "SPOP # 2", "LPOP # 2", "GET #", "ZRANGE # 0 -1", "ZREMRANGEBYSCORE # 0 5"} {
				args := words(strings.Fields(command))
				args[1] = []byte(name)
				k.Do(args, time.Now())
			}
		}
		k.Encode(nil)
	})
}

// No proxy writes that, but a damaged value must not end the process.
func TestMemberThatIsThereTwice(t *testing.T) {
	e := &entry{kind: kindSorted}
	for i := range 2 * few {
		e.members.list = append(e.members.list, member{score: float64(i), name: []byte("x")})
	}
	k := New([]byte("a"), nil)
	k.byName["a"] = e
	k, err := Decode([]byte("a"), k.Encode(nil), 0, nil)
	if err != nil {
		return
	}
	do(t, k, "ZREMRANGEBYSCORE a -inf +inf")
}
