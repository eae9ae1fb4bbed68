package grants

import (
	"sync/atomic"
	"time"

	"github.com/zeebo/xxh3"
)

// frozenSlot returns a key's slot and hash. The hash is not random, so that simulations repeat.
// A slot has the hash XOR the entry's end in milliseconds. For any other key, that end is far away.
func frozenSlot(db DB, key []byte) (*atomic.Uint64, uint64) {
	hash := xxh3.HashSeed(key, uint64(db.Index))
	return &db.frozen[hash%uint64(len(db.frozen))], hash
}

// NoteFrozen records that a key is in the register for some milliseconds from now, at most a
// minute. With 0 it removes the key's entry. Times are on the quorum's clock.
func NoteFrozen(db DB, key []byte, now time.Duration, life int64) {
	if life > 0 || IsFrozen(db, key, now) {
		slot, hash := frozenSlot(db, key)
		slot.Store(hash ^ uint64(now.Milliseconds()+life))
	}
}

// IsFrozen reports whether a key has an entry. Another key may have taken its slot.
func IsFrozen(db DB, key []byte, now time.Duration) bool {
	slot, hash := frozenSlot(db, key)
	left := int64(slot.Load()^hash) - now.Milliseconds()
	return left > 0 && left <= time.Minute.Milliseconds()
}
