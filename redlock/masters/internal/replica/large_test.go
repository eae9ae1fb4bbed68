package replica_test

import (
	"strings"
	"testing"

	"redlock-proxy/redlock/masters/internal/mastertest"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/resp/realredis"
)

// A script blocks the master for as long as it reads, even if it returns only part of each value.
func TestOneScriptReadsFewLargeValues(t *testing.T) {
	s := realredis.Run(t)
	c, value := mastertest.ClientOf(t, s), strings.Repeat("x", replica.ReadBytes+1)
	for _, key := range []string{"a", "b"} {
		mastertest.Do(t, c, "SET", key, value, "EX", "600")
		mastertest.PlantFreeze(t, c, "frozen "+key, mastertest.FrozenCopy(value, "64")...)
	}
	scanner := mastertest.Scanner(t, s, "redlock")
	expect := func(want int, keys ...string) {
		t.Helper()
		batch, err := scanner.Batch(keys, 3)
		if err != nil || len(batch) != want || batch[0].Lock().Value != "xxx" {
			t.Errorf("%q: got %d copies and error %v, want %d with three bytes", keys, len(batch), err, want)
		}
	}
	expect(2, "a", "b")
	expect(1, "frozen a", "frozen b")
	s.Must("ACL SETUSER default -getrange")
	expect(1, "a", "b")
}
