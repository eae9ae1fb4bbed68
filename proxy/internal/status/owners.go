package status

import (
	"sync"
	"time"

	"redlock-proxy/internal/grants"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/keystore"
	"redlock-proxy/redlock/masters"
)

// maxOwners is how many fields or members of a lock are looked up.
const maxOwners = 256

// isData reports whether a key counts as a lock only if a proxy knows its holder.
func isData(l *masters.SurveyedLock) bool { return l.NoString || l.Counter }

// registerHolders reads keys in the register, and returns the holders that were granted here.
func (j *Journal) registerHolders(db int, keys []string) map[string]*holding {
	holders := make(map[string]*holding)
	register, err := j.cfg.Locks.Register(db)
	if err != nil || register == nil {
		return holders
	}
	store := keystore.New(register.Quorum(), register)
	var unread sync.WaitGroup
	owners := make([][]uint64, len(keys))
	for i, name := range keys {
		key := []byte(name)
		if !j.grants.HasKey(grants.HashKey(db, key)) {
			continue
		}
		unread.Add(1)
		store.Do(&keystore.Task{
			Keys: [][]byte{key}, ReadOnly: true,
			Run: func(keys *keyspace.Keys) any { return ownersOf(keys, key) },
			Done: func(r keystore.Result, _ error) { // after an error the holder is unknown
				owners[i], _ = r.Reply.([]uint64)
				unread.Done()
			},
		})
	}
	unread.Wait()
	for i, key := range keys {
		if h := j.oldestHolder(db, key, owners[i]); h != nil {
			holders[key] = h
		}
	}
	return holders
}

// ownersOf returns the marks of a string's value, a hash's fields or a sorted set's members.
func ownersOf(keys *keyspace.Keys, key []byte) (marks []uint64) {
	if l, isString := keys.Lock(key); isString {
		return []uint64{grants.Hash(l.Token)}
	}
	r := keys.Do([][]byte{[]byte("HKEYS"), key}, time.Now())
	if r.Kind == keyspace.Error {
		r = keys.Do([][]byte{[]byte("ZRANGE"), key, []byte("0"), []byte("-1")}, time.Now())
	}
	for _, item := range r.Items[:min(len(r.Items), maxOwners)] {
		marks = append(marks, grants.Hash(item.Text))
	}
	return marks
}

// oldestHolder returns the owner that was granted here first, and counts the others.
func (j *Journal) oldestHolder(db int, key string, owners []uint64) (oldest *holding) {
	known := 0
	for _, owner := range owners {
		if h := j.holder(db, &masters.SurveyedLock{Key: key, Token: owner}, nil); h != nil {
			if known++; oldest == nil || h.since.Before(oldest.since) {
				oldest = h
			}
			oldest.More = known - 1
		}
	}
	return oldest
}
