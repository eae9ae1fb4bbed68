package carry

import (
	"slices"
	"sync"

	"redlock-proxy/internal/keyname"
	"redlock-proxy/proxy/internal/data"
)

const (
	maxRemembered = 50_000
	maxNameLength = 512 // of a remembered item
)

// item is a key, or all keys with a prefix.
type item struct {
	db     int
	name   string
	prefix bool
}

// index lists the source's keys of one database. The source gains none, so one scan suffices.
type index struct {
	mu     sync.Mutex // held during the scan
	listed bool
	keys   []string // sorted

	bulk sync.Mutex // held while a prefix with many keys is fetched
}

// Fetch returns when some keys, and all keys with some prefixes, are on the target. It calls
// beforeWait unless it already knows that. The error may be a [StuckError] or [ErrPhaseEnded].
func (t *Transfer) Fetch(db int, keys, prefixes []string, beforeWait func()) error {
	keys, prefixes = t.unfetched(db, keys, false), t.unfetched(db, prefixes, true)
	if len(keys)+len(prefixes) == 0 {
		return nil
	}
	beforeWait()
	for _, prefix := range prefixes {
		matching, err := t.withPrefix(db, prefix)
		if err != nil {
			return err
		}
		keys = append(keys, matching...)
	}
	if len(prefixes) > 0 && len(keys) > batchSize {
		t.indexes[db].bulk.Lock()
		defer t.indexes[db].bulk.Unlock()
	}
	slices.Sort(keys)
	for batch := range slices.Chunk(t.unfetched(db, slices.Compact(keys), false), batchSize) {
		if o := t.carry(db, batch); o.failure() != nil {
			return o.failure()
		}
		t.remember(db, batch, false)
	}
	t.remember(db, prefixes, true)
	return nil
}

// FetchEverywhere is Fetch for a command that may use other databases than its own.
func (t *Transfer) FetchEverywhere(own int, keys, prefixes []string, beforeWait func()) error {
	beforeWait()
	databases, err := t.databases()
	for _, db := range append(databases, own) {
		if err == nil && db < len(t.indexes) {
			err = t.Fetch(db, keys, prefixes, beforeWait)
		}
	}
	return err
}

// HasFetched reports whether all keys with some prefixes are known to be on the target.
func (t *Transfer) HasFetched(db int, prefixes []string) bool {
	return len(t.unfetched(db, prefixes, true)) == 0
}

// FetchedSoFar returns a test for the keys that are known to be on the target at this moment. It never
// accepts a key that arrives later, but may forget one.
func (t *Transfer) FetchedSoFar(db int) func(key string) bool {
	t.state.Lock()
	defer t.state.Unlock()
	now := t.fetches
	return func(key string) bool {
		t.state.Lock()
		defer t.state.Unlock()
		at, fetched := t.fetched[item{db, key, false}]
		return fetched && at <= now
	}
}

func (t *Transfer) unfetched(db int, names []string, prefix bool) (rest []string) {
	t.state.Lock()
	defer t.state.Unlock()
	for _, name := range names {
		if t.fetched[item{db, name, prefix}] == 0 && !keyname.IsReserved(name) {
			rest = append(rest, name)
		}
	}
	return rest
}

func (t *Transfer) remember(db int, names []string, prefix bool) {
	t.state.Lock()
	defer t.state.Unlock()
	if t.fetches++; len(t.fetched) > maxRemembered {
		clear(t.fetched)
	}
	for _, name := range names {
		if len(name) <= maxNameLength {
			t.fetched[item{db, name, prefix}] = t.fetches
		}
	}
}

// withPrefix returns the keys with a prefix that may still be on the source.
func (t *Transfer) withPrefix(db int, prefix string) ([]string, error) {
	x := &t.indexes[db]
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.listed {
		keys, _, err := t.remaining(db, routed([]data.Routing{t.cfg.Backend.Routing()}))
		if err != nil {
			return nil, err
		}
		x.keys, x.listed = keys, true
	}
	return startingWith(x.keys, prefix), nil
}
