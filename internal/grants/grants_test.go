package grants

import (
	"math/rand/v2"
	"testing"
	"time"

	"redlock-proxy/internal/testenv"
)

func put(t *Table, l Lock, grant Grant) { t.Put(l, func(g *Grant) { *g = grant }) }

func (t *Table) size() (n int) {
	for i := range t.shards {
		n += len(t.shards[i].all)
	}
	return n
}

func TestTableIsBoundedAndKeepsLongLocks(t *testing.T) {
	for name, other := range map[string]Grant{
		"short":   {ID: 2, Expiry: time.Second},
		"deleted": {ID: 2, Expiry: 2 * time.Hour, Deleted: true},
	} {
		table, r, long := New(), rand.New(rand.NewPCG(1, 1)), Lock{1, 1}
		put(table, long, Grant{ID: 1, Expiry: time.Hour})
		for range 2 * Capacity {
			put(table, Lock{r.Uint64(), 1}, other)
		}
		if n, id := table.size(), table.Get(long).ID; n != Capacity || id != 1 {
			t.Errorf("after %s locks: %d entries, and ID %d for the long lock", name, n, id)
		}
	}
}

// The simulation is deterministic only if a small table loses nothing, whatever the hashes.
func TestTableMatchesMapBelowCapacity(t *testing.T) {
	table, r, want := New(), rand.New(rand.NewPCG(1, 1)), map[Lock]uint64{}
	for id := range uint64(50_000) {
		l := LockOf(r.IntN(16), []byte{byte(r.Int())}, []byte{byte(r.IntN(4))})
		if got := table.Get(l).ID; got != want[l] {
			t.Fatalf("step %d: got ID %d, want %d", id, got, want[l])
		}
		if want[l] = id; r.IntN(3) > 0 {
			put(table, l, Grant{ID: id})
			continue
		}
		delete(want, l)
		table.Update(l, func(g *Grant) { g.ID = 0 })
	}
}

func TestReleasedGrantsTakeNoSpace(t *testing.T) {
	table, r := New(), testenv.Rand(t)
	for range Capacity {
		l := Lock{r.Uint64(), 1}
		put(table, l, Grant{ID: 1})
		table.Update(l, func(g *Grant) { g.ID = 0 })
	}
	if n := table.size(); n > shards*ways {
		t.Errorf("the table grew to %d entries", n)
	}
}
