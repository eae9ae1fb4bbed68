package keystore

import (
	"slices"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
)

// Grants are the keys of an acquire that has created at least one lock.
type Grants []Access

// Grants returns nil unless the task was such an acquire.
func (r *Result) Grants() Grants {
	if !slices.ContainsFunc(r.Accessed, func(a Access) bool { return a.granted != 0 }) {
		return nil
	}
	return r.Accessed
}

// Revocation returns a task that deletes the locks. It names their grant IDs, so it spares a later
// lock with the same token. The caller sets Done.
func (g Grants) Revocation() *Task {
	created := slices.DeleteFunc(slices.Clone(g), func(a Access) bool { return a.granted == 0 })
	t := &Task{releases: true, Run: func(keys *keyspace.Keys) any {
		for _, a := range created {
			if l, _ := keys.Lock(a.Key); l.ID == a.granted {
				keys.Do([][]byte{[]byte("DEL"), a.Key}, time.Time{})
			}
		}
		return redlock.Outcome{} // so that checkLateRelease takes it for a release
	}}
	for _, a := range created {
		t.Keys = append(t.Keys, a.Key)
	}
	return t
}
