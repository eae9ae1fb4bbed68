package replica_test

import (
	"fmt"
	"math/rand/v2"
	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/masters/internal/mastertest"
	"redlock-proxy/redlock/masters/internal/replica"
	"strings"
	"testing"
	"time"
)

// plantCopy stores a random copy: a lock with a valid, stale or missing companion, a large
// string, a frozen lock or nothing.
func plantCopy(t *testing.T, c mastertest.Client, rnd *rand.Rand, key string, now int64) {
	t.Helper()
	ends := now + mastertest.HourMillis*(1+rnd.Int64N(4)/3)
	switch rnd.IntN(12) {
	case 0:
	case 1:
		mastertest.PlantFreeze(t, c, key, mastertest.FrozenCopy("", "7")...)
	case 2:
		mastertest.Do(t, c, "SET", key, strings.Repeat("x", replica.ReadBytes/4))
	default:
		mastertest.Do(t, c, "SET", key, []string{"", "", "", "a"}[rnd.IntN(4)], "PXAT", fmt.Sprint(ends))
	}
	if text := []string{"", "7", "8", "7 9"}[rnd.IntN(4)]; text != "" {
		mastertest.Do(t, c, "SET", codec.CompanionKey("redlock", key), text, "PXAT", fmt.Sprint(ends+rnd.Int64N(3)/2))
	}
}

func TestRereadMergesLikeTheScript(t *testing.T) {
	t.Parallel()
	server, rnd := realredis.Run(t), testenv.Rand(t)
	client := mastertest.ClientOf(t, server)
	keys, now := make([]string, 400), time.Now().UnixMilli()
	for i := range keys {
		keys[i] = fmt.Sprint(i)
		plantCopy(t, client, rnd, keys[i], now)
	}
	s := mastertest.Scanner(t, server, "redlock")
	var want []replica.Copy
	if err := s.Copies(keys, replica.WholeValue, func(batch []replica.Copy) { want = append(want, batch...) }); err != nil {
		t.Fatal(err)
	}
	merge := func(f replica.Merged, c *replica.Copy) string {
		f.Add(c, 0)
		return fmt.Sprint(c.Key, c.Size(), f.Copies, f.Disputed, f.Tag, mastertest.WholeHours(f.TTL), f.Record != nil)
	}
	expected := make([]replica.Merged, len(keys))
	for i, key := range keys {
		first := replica.Copy{Key: key, Kind: redlock.Text, Tag: []codec.Tag{{}, {ID: 7}, {ID: 7, Fence: 9}}[i%3], TTL: now + mastertest.HourMillis - time.Now().UnixMilli()}
		expected[i].Add(&first, 0)
	}
	for n := 0; n < len(keys); {
		batch, err := s.Reread(keys[n:], expected[n:])
		if len(batch) == 0 {
			t.Fatalf("no progress: %v", err)
		}
		for i := range batch {
			if got, want := merge(expected[n], &batch[i]), merge(expected[n], &want[n]); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
			n++
		}
	}
}
