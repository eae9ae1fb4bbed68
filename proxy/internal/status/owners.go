package status

import (
	"slices"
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

// addRegisterHolders reads keys in the register, and adds the holders that this proxy knows.
func (j *Journal) addRegisterHolders(holders map[string]*holding, db int, keys []string) {
	register, err := j.cfg.Locks.Register(db)
	if err != nil || register == nil {
		return
	}
	store, masker := keystore.New(register.Quorum(), register), j.masker()
	var unread sync.WaitGroup
	found := make([]*holding, len(keys))
	for i, name := range keys {
		key := []byte(name)
		if !j.grants.HasKey(grants.HashKey(db, key)) {
			continue
		}
		unread.Add(1)
		store.Do(&keystore.Task{
			Keys: [][]byte{key}, ReadOnly: true,
			Run: func(keys *keyspace.Keys) any { return j.oldestHolder(db, key, ownersOf(keys, key), masker) },
			Done: func(r keystore.Result, _ error) { // after an error the holder is unknown
				found[i], _ = r.Reply.(*holding)
				unread.Done()
			},
		})
	}
	unread.Wait()
	for i, h := range found {
		if h != nil {
			holders[keys[i]] = h
		}
	}
}

// ownersOf returns a string's value, a hash's counted fields or a sorted set's members.
func ownersOf(keys *keyspace.Keys, key []byte) (owners [][]byte) {
	if l, isString := keys.Lock(key); isString {
		return [][]byte{l.Token}
	}
	fields := keys.Do([][]byte{[]byte("HGETALL"), key}, time.Now())
	if fields.Kind == keyspace.Error {
		members := keys.Do([][]byte{[]byte("ZRANGE"), key, []byte("0"), []byte("-1")}, time.Now()).Items
		for _, member := range members[:min(len(members), maxOwners)] {
			owners = append(owners, member.Text)
		}
	}
	for field := range slices.Chunk(fields.Items[:min(len(fields.Items), 2*maxOwners)], 2) {
		if _, isCount := keyspace.ParseInt(field[1].Text); isCount { // a session with a sliding TTL is extended like a lock
			owners = append(owners, field[0].Text)
		}
	}
	return owners
}

// oldestHolder returns the owner that this proxy has seen first, and counts the others that it knows.
func (j *Journal) oldestHolder(db int, key []byte, owners [][]byte, m masker) (oldest *holding) {
	known := 0
	var token []byte
	for _, owner := range owners {
		if h := j.localHolder(grants.LockOf(db, key, owner)); h != nil {
			if known++; oldest == nil || h.since.Before(oldest.since) {
				oldest, token = h, owner
			}
		}
	}
	if oldest != nil {
		oldest.More, oldest.Owner = known-1, m.mask(token)
	}
	return oldest
}
