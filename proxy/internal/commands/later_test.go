package commands

import (
	"slices"
	"strings"
	"testing"
)

func TestScriptWithMalformedCallsLoads(t *testing.T) {
	for name := range strings.FieldsSeq("get mset rename lmove zunionstore eval publish nonsense") {
		for _, args := range []string{"", ",'a'", ",'a',9", ",'a',-1,'b'", ",unpack(ARGV)"} {
			text := "return redis.call('" + name + "'" + args + ")"
			if _, err := NewScripts().Load([]byte(text)); err != nil {
				t.Errorf("%s: %v", text, err)
			}
		}
	}
}

func TestDerivedKeysAreBounded(t *testing.T) {
	s, err := parseScript([]byte("for i = 1, #KEYS do redis.call('del', KEYS[i] .. ARGV[1]) end"))
	if err != nil {
		t.Fatal(err)
	}
	declared := slices.Repeat([][]byte{[]byte("k")}, 1000)
	argv, size := [][]byte{make([]byte, 10_000)}, 0
	ignore := func([]byte) {}
	s.reach(declared, argv, ignore, func(key []byte) { size += len(key) })
	if size == 0 || size > maxDerivedBytes {
		t.Errorf("got %d bytes of derived keys, want 1 to %d", size, maxDerivedBytes)
	}
	const buffers = 5
	if got := testing.AllocsPerRun(1, func() { s.reach(declared, argv, ignore, ignore) }); got > buffers {
		t.Errorf("got %v allocations, want at most %d, and none for each key", got, buffers)
	}
}
