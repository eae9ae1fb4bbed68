package redlock

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/redlock/membership"
)

// Revocations are votes that do not count any more in rounds that are under way,
// because the master has lost its vote since. A master that is gone can not be
// told so, and one whose address leads elsewhere by now may go on answering: a
// vote that it has given must not be counted together with one that another
// master gives later.
type Revocations struct {
	before []atomic.Int64 // by master: votes in rounds from before this Clock time are revoked
	latest atomic.Int64   // of them

	mu   sync.Mutex
	made uint64
}

func NewRevocations(masters int) *Revocations {
	return &Revocations{before: make([]atomic.Int64, masters)}
}

// untilDecided is later than any time: votes are revoked until the reconciler has
// decided about the master.
const untilDecided = math.MaxInt64

// Revoke revokes all votes of master k until the next decision.
func (r *Revocations) Revoke(k int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.made++
	r.before[k].Store(untilDecided)
	r.latest.Store(untilDecided)
}

// Count is how many have been made.
func (r *Revocations) Count() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.made
}

// Decided says that whoever lost its vote has none from now on, as far as was
// known when so many had been made: nothing has to be revoked in rounds that begin now.
func (r *Revocations) Decided(made uint64, now time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.made != made {
		return
	}
	latest := int64(0)
	for k := range r.before {
		if r.before[k].Load() == untilDecided {
			r.before[k].Store(int64(now))
		}
		latest = max(latest, r.before[k].Load())
	}
	r.latest.Store(latest)
}

// Since reports whether votes of any of these masters were revoked since a
// Clock time.
func (r *Revocations) Since(masters membership.Bitset, at time.Duration) bool {
	if r.latest.Load() <= int64(at) {
		return false
	}
	for k := range r.before {
		if masters.Has(k) && r.before[k].Load() > int64(at) {
			return true
		}
	}
	return false
}

// reasonRevoked is why a vote does not count any more.
const reasonRevoked = "vote revoked during the round"

// dropRevoked takes back the votes of the round that were revoked.
func (r *round) dropRevoked() {
	v := r.o.q.revocations
	if v.latest.Load() <= int64(r.started) {
		return
	}
	for i, k := range r.voters.Masters {
		if a := &r.votes[i]; r.voted[i] && a.Votes && k != membership.Nobody && v.before[k].Load() > int64(r.started) {
			a.Votes, a.Reason = false, reasonRevoked
		}
	}
}
