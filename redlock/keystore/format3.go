package keystore

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"redlock-proxy/internal/fault"
	"redlock-proxy/redlock/register"
)

// This file has what only record format 3, and the upgrade from it, need. A server runs no task
// under format 3, so its clients get none of these errors; the simulation does.

var (
	// ErrTaggedLock is [register.ErrString] for a tagged key, under record format 3.
	ErrTaggedLock = fmt.Errorf("%w with a hash tag", register.ErrString)
	// ErrSplit says that a task was handed over while the record format was unknown, and that
	// it is format 3.
	ErrSplit = errors.New("the record format of the masters was not known yet; try again")

	errNoTransactions = fault.New(fault.Unsupported, "ERR redlock-proxy: record format 3 has no transactions over several groups")
)

// excludeLock keeps tasks from creating a second value beside a string lock.
func (g *group) excludeLock(grant *register.Grant) {
	if grant.Held && g.Keys.LifeOf(grant.Key) == 0 {
		g.exclude(grant.Key, ErrTaggedLock)
	}
}

// Convert freezes the keys of a group that was written under record format 3. Where a string
// lock has the same name as one of them, the lock wins; done gets those keys.
func (s *Store) Convert(name []byte, done func(replaced [][]byte, err error)) {
	s.submit(&register.Op{Group: name, Alone: true}, func(g *group) register.Result {
		if !g.view.Unified {
			return unchanged(errDraining)
		}
		var keys [][]byte
		for key := range g.Keys.All() {
			keys = append(keys, []byte(key))
		}
		slices.SortFunc(keys, bytes.Compare)
		for _, key := range keys {
			g.freeze(key)
		}
		r := changed(g.replaced)
		r.Write, r.Needs = len(g.frozen) > 0, g.lacking(keys)
		return r
	}, func(r register.Result, err error) {
		replaced, _ := r.Reply.([][]byte)
		done(replaced, err)
	})
}
