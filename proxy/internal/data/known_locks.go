package data

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/internal/dial"
)

// The names of the known locks may take maxKnownSize bytes, where each also counts knownOverhead.
const (
	maxKnownSize  = 8 << 20
	knownOverhead = 64
)

type lockName struct {
	db  int
	key string
}

func (n lockName) size() int64 { return int64(len(n.key) + knownOverhead) }

// knownLocks are the lock keys that were last seen on the server.
type knownLocks struct {
	size atomic.Int64 // changes only under mu

	mu     sync.Mutex
	expiry map[lockName]time.Time // zero for a key without a TTL
}

// add notes a key with its remaining time, which is negative without a TTL.
func (k *knownLocks) add(name lockName, ttl time.Duration) {
	if ttl == 0 { // the proxy may not read the key, and would never see its end
		return
	}
	var expiry time.Time
	if ttl > 0 {
		expiry = time.Now().Add(ttl)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if _, known := k.expiry[name]; !known {
		if k.size.Load()+name.size() > maxKnownSize {
			return
		}
		k.size.Add(name.size())
	}
	if k.expiry == nil {
		k.expiry = map[lockName]time.Time{}
	}
	k.expiry[lockName{name.db, strings.Clone(name.key)}] = expiry // the key may be part of a large reply
}

// remove forgets the keys for which gone returns true.
func (k *knownLocks) remove(gone func(name lockName, expiry time.Time) bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for name, expiry := range k.expiry {
		if gone(name, expiry) {
			delete(k.expiry, name)
			k.size.Add(-name.size())
		}
	}
}

func (k *knownLocks) byDatabase() map[int][]string {
	k.mu.Lock()
	defer k.mu.Unlock()
	keys := map[int][]string{}
	for name := range k.expiry {
		keys[name.db] = append(keys[name.db], name.key)
	}
	return keys
}

// KnowsAnyLock reports whether [Redis.KnowsLock] is true for any key. It takes no mutex.
func (r *Redis) KnowsAnyLock() bool { return r.known.size.Load() > 0 }

// KnowsLock reports whether [Redis.Locks] has found a key, and it has not been seen to end since.
func (r *Redis) KnowsLock(db int, key string) bool {
	r.known.mu.Lock()
	defer r.known.mu.Unlock()
	_, known := r.known.expiry[lockName{db, key}]
	return known
}

// ForgetLocks forgets the keys that [Redis.Locks] has found.
func (r *Redis) ForgetLocks() { r.known.remove(func(lockName, time.Time) bool { return true }) }

// RecheckLocks forgets the known locks that no longer exist. Where the server does not tell, as while it
// loads its data, it goes by the TTLs that it has last seen.
func (r *Redis) RecheckLocks(ctx context.Context) {
	gone := map[lockName]bool{}
	_ = withConn(ctx, r.open, func(c *dial.Conn) error { // the monitor reports an outage
		keys := r.known.byDatabase()
		for _, db := range slices.Sorted(maps.Keys(keys)) {
			if err := r.recheck(c, db, keys[db], gone); err != nil {
				return err
			}
		}
		return nil
	})
	now := time.Now()
	r.known.remove(func(name lockName, expiry time.Time) bool {
		return gone[name] || !expiry.IsZero() && now.After(expiry)
	})
}

// recheck updates the TTLs of some keys, and marks those that do not exist in gone.
func (r *Redis) recheck(c *dial.Conn, db int, keys []string, gone map[lockName]bool) error {
	if db > 0 { // the connection starts in database 0, which needs no permission for SELECT
		if _, err := require(c, "SELECT", strconv.Itoa(db)); err != nil {
			return err
		}
	}
	for page := range slices.Chunk(keys, 1000) {
		_ = c.SetDeadline(time.Now().Add(dial.Timeout)) // if this fails, so does the next command
		exists := map[string]bool{}
		err := lockTTLs(c, page, func(key string, ttl time.Duration) {
			exists[key] = true
			r.known.add(lockName{db, key}, ttl)
		})
		if err != nil {
			return err
		}
		for _, key := range page {
			gone[lockName{db, key}] = !exists[key]
		}
	}
	return nil
}
