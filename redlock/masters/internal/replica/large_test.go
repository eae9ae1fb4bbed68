package replica_test

import (
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/masters/internal/mastertest"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/register"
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

// Otherwise each pass of the scrub would read all huge values on every master.
func TestPartialReadSkipsAHugeRecord(t *testing.T) {
	s := realredis.Run(t)
	c, value := mastertest.ClientOf(t, s), strings.Repeat("\x00", replica.ReadBytes+2<<20)
	for _, key := range []string{"a", "b"} {
		mastertest.PlantFreeze(t, c, key, "accepted", replica.BareFreeze.Promised.String(), "value", value)
	}
	scanner := mastertest.Scanner(t, s, "redlock")
	batch, err := scanner.Batch([]string{"a", "b"}, 1024)
	if err != nil || len(batch) != 2 {
		t.Fatalf("got %d copies and error %v, want both from one script", len(batch), err)
	}
	if _, valid := register.Value(batch[0].Record); valid || !batch[0].TruncatedAt(1024) || !batch[0].IsAccepted() {
		t.Errorf("got %.80v, want an accepted and truncated record without a valid header", batch[0].Record)
	}
	if batch, err = scanner.Batch([]string{"a"}, replica.WholeValue); err != nil || string(batch[0].Record.Value) != value {
		t.Errorf("a whole read has lost the value (%v)", err)
	}
}
