package codec_test

import (
	"bytes"
	"runtime"
	"slices"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/masters/internal/mastertest"
)

func overwrite(value []byte, ttl int64) *redlock.Call {
	set := redlock.Leaf{Effect: redlock.Set, Value: value, TTL: ttl}
	return &redlock.Call{Table: &redlock.Swap{Key: []byte("a"), Absent: set, Mine: set, Other: set, Wrong: set}}
}

func TestUnconditionalSetSendsItsValueOnce(t *testing.T) {
	c := mastertest.ClientOf(t, realredis.Run(t))
	d, value := mastertest.DialectOf(t, c), bytes.Repeat([]byte("x"), 20_000)
	for _, ttl := range []int64{600_000, redlock.KeepTTL} {
		e := mastertest.EncoderNow()
		e.Encode(overwrite(value, ttl), d)
		if n := bytes.Count(slices.Concat(append(e.Parts, e.Out)...), value); n != 1 {
			t.Errorf("TTL %d: the value is sent %d times", ttl, n)
		}
		for _, before := range [][]string{{"PING"}, {"SET", "a", "other"}, {"HSET", "a", "f", "v"}} {
			mastertest.Do(t, c, "DEL", "a")
			mastertest.Do(t, c, before...)
			applied := mastertest.Exchange(t, c, d, overwrite(value, ttl)).Applied
			read := mastertest.Exchange(t, c, d, &redlock.Call{Table: &redlock.Swap{Key: []byte("a")}})
			if !applied || !bytes.Equal(read.Before.Value, value) {
				t.Errorf("TTL %d after %v: applied %v, and stored %.20q", ttl, before, applied, read.Before.Value)
			}
		}
	}
}

func TestLargeBatchIsAllocatedOnce(t *testing.T) {
	const calls, size = 200, 20_000
	e, call := mastertest.EncoderNow(), overwrite(make([]byte, size), 600_000)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range calls {
		e.Encode(call, &codec.Dialect{})
	}
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 2*calls*size {
		t.Errorf("allocated %d bytes for a batch of %d", allocated, calls*size)
	}
}
