package keystore

import (
	"testing"
	"time"

	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/register"
)

func TestOnlyNewExpiriesArePaddedForTransit(t *testing.T) {
	const transit = 30
	moved := keyspace.New([]byte("g"), nil)
	moved.SetLock([]byte("g"), keyspace.Lock{Token: []byte("1"), TTL: 9000, Left: 7000})
	rename := step(func(g *group) register.Result {
		return g.release(1, patch{Writes: []write{{Key: []byte("g"), Dump: moved.Dump([]byte("g"))}}})
	})
	reserve := step(func(g *group) register.Result {
		g.meta.Intent = &intent{ID: 1}
		return changed(nil)
	})
	adoptOther := step(func(g *group) register.Result {
		g.adopted = true
		return changed(nil)
	})
	for name, tt := range map[string]struct {
		before, run any
		left        int64 // of the key g, which had 5000 ms left
		padded      bool
		margin      time.Duration
	}{
		"increment":      {run: commandTask("INCR g", false), left: 5000},
		"kept TTL":       {run: commandTask("SET g 2 KEEPTTL", false), left: 5000},
		"same TTL again": {run: commandTask("PEXPIRE g 5000", false), left: 5000 + transit, padded: true, margin: 12 * time.Millisecond},
		"short TTL":      {run: commandTask("PEXPIRE g 50", false), left: 50 + transit, padded: true, margin: 2 * time.Millisecond},
		"tiny TTL":       {run: commandTask("PEXPIRE g 1", false), left: 1 + transit, padded: true, margin: 2 * time.Millisecond},
		"renamed":        {before: reserve, run: rename, left: 7000 + transit, padded: true},
		"note only":      {run: adoptOther, left: 5000, padded: true, margin: 2 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			steps := []any{commandTask("SET {g}window 0 PX 61000", false), commandTask("SET g 1 PX 6000", false)}
			if tt.before != nil {
				steps = append(steps, tt.before)
			}
			value := runTasks(steps, nil)[len(steps)-1].Value
			view := &register.View{Group: []byte("g"), Unified: true, Transit: transit * time.Millisecond}
			r := offline.runSteps([]any{tt.run}, value, time.Second, view)[0]
			stored, err := Inspect(r.Value, 0, offline.q.Grace)
			if err != nil {
				t.Fatal(err)
			}
			if _, left := stored.Keys.Lifetime([]byte("g")); left != tt.left {
				t.Errorf("the key has %d ms left, want %d", left, tt.left)
			}
			if _, left := stored.Keys.Lifetime([]byte("{g}window")); left != 60_000 {
				t.Errorf("the running TTL has %d ms left, want 60000", left)
			}
			if !r.Carries || r.Padded != tt.padded || r.Margin != tt.margin {
				t.Errorf("got Carries %v, padded %v, margin %v; want true, %v, %v", r.Carries, r.Padded, r.Margin, tt.padded, tt.margin)
			}
		})
	}
}

func TestFirstWriteOfALargeStringAllowsForItsTransfer(t *testing.T) {
	allowance := func(size int) int64 {
		task := &Task{Locks: true, Run: func(keys *keyspace.Keys) any {
			return keys.Do([][]byte{[]byte("SET"), []byte("g"), make([]byte, size), []byte("EX"), []byte("600")}, time.Unix(1, 0))
		}}
		set := step(func(g *group) register.Result { return g.runTask(task) })
		return offline.runSteps([]any{set}, nil, 0, &register.View{Group: []byte("g"), Unified: true})[0].Allowance
	}
	if got := allowance(1<<20) - allowance(1); got != 1<<20/bytesPerMilli {
		t.Errorf("got %d ms more than for a small string, want %d", got, 1<<20/bytesPerMilli)
	}
}
