package resync

import (
	"fmt"
	"redlock-proxy/redlock/masters/internal/mastertest"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/register/acceptor"
	"sync"
	"testing"
)

func TestResyncOfAMasterThatKeptFrozenKeys(t *testing.T) {
	t.Parallel()
	m, ballot := startMasters(t), replica.BareFreeze.Promised.String()
	x := &resyncer{Job: jobFor(m[2], m[:2]), scanners: []replica.Scanner{m[0].scanner(), m[1].scanner()}}
	var tidied sync.Map
	x.Tidy = func(key []byte) { tidied.Store(string(key), nil) }
	mastertest.Do(t, m[0].client, "SET", "{g}orphan", "a", "EX", "3600")
	mastertest.PlantFreeze(t, m[1].client, "{g}orphan", "owned", "1")
	mastertest.Do(t, m[0].client, "SET", "lock", "b", "EX", "3600")
	mastertest.PlantFreeze(t, m[2].client, "lock", mastertest.FrozenCopy("b", "0")...)
	mastertest.PlantFreeze(t, m[0].client, "minority", "accepted", ballot, "value", "")
	mastertest.PlantFreeze(t, m[0].client, "{minority}late", "owned", "1")
	mastertest.PlantFreeze(t, m[2].client, "stale", append(mastertest.FrozenCopy("c", "0"), "accepted", ballot)...)
	stale := replica.Merged{Key: "stale", Record: &acceptor.Record{Accepted: replica.BareFreeze.Promised}}
	if err := m[2].DropValues(t.Context(), x.guard(), []replica.Merged{stale}); err != nil {
		t.Fatal(err)
	}

	unresolved, err := x.copyKeys(t.Context(), pass{}, []string{"{g}orphan", "lock", "minority"})
	if _, ok := tidied.Load("{g}orphan"); fmt.Sprint(unresolved) != "[{g}orphan]" || !ok {
		t.Errorf("unresolved: %v, %v; tidied: %v; want the orphan", unresolved, err, ok)
	}
	if err := x.copyLateFreezes(t.Context()); err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]string{
		"{g}orphan": "nothing", "lock": "frozen 2h with b/0 1h", "{minority}late": "owned 2h with nothing", "stale": "frozen 1h with c/0 1h",
	} {
		if got := describe(t, m[2].scanner(), key); got != want {
			t.Errorf("%s: got %s, want %s", key, got, want)
		}
	}
}
