package masters

import (
	"cmp"
	"time"

	"redlock-proxy/redlock/register/acceptor"
)

const (
	sameMargin = 2000 // milliseconds added to a copy that already exists, see copy.lua
	copyMargin = 2    // milliseconds that a TTL may have lost while it was read
)

// found is a key as the sources of a resync hold it: a string lock, a record, or a record
// with a frozen lock.
type found struct {
	key string
	ttl int64 // the largest, in milliseconds

	value    string
	tag      tag
	lockTTL  int64
	copies   int  // sources that hold a lock
	disputed bool // they hold different values or grants

	record    *acceptor.Record // of a register; Born is in microseconds of Clock time
	acceptors int              // sources that hold its value
	owned     bool
	freezes   bool // the record freezes a string that is in its way
}

// add merges one source's copy, which was received at a Clock time.
func (f *found) add(c *copied, received time.Duration) {
	if !c.isLock() {
		return
	}
	f.key, f.ttl, f.owned = c.key, max(f.ttl, c.remaining()+copyMargin), f.owned || c.owned
	if c.record != nil {
		c.record.Born += received.Microseconds()
		f.addRecord(c.record)
	}
	if l := c.lock(); l != nil {
		f.addLock(l)
	}
}

func (f *found) addRecord(r *acceptor.Record) {
	switch {
	case f.record == nil:
		f.record, f.acceptors = r, 1
	case f.record.Accepted.Less(r.Accepted):
		f.acceptors = 1
	case f.record.Accepted == r.Accepted:
		f.acceptors++
	}
	*f.record = r.Merge(*f.record)
}

func (f *found) addLock(l *copied) {
	if f.copies++; f.copies == 1 {
		f.value, f.tag = l.value, l.tag
	}
	f.disputed = f.disputed || !f.isGrant(l) || l.tag.isPlaceholder()
	f.tag.id, f.lockTTL = cmp.Or(f.tag.id, l.tag.id), max(f.lockTTL, l.remaining()+copyMargin)
	if f.tag.fence != l.tag.fence {
		f.tag.fence = 0
	}
}

func (f *found) isGrant(l *copied) bool {
	return l != nil && l.value == f.value && l.tag.id.Matches(f.tag.id)
}

func (f *found) isAccepted() bool { return f.record != nil && f.record.Accepted != acceptor.Ballot{} }

// matches reports whether a copy is the same grant or, for a register, has any value.
func (f *found) matches(c *copied) bool {
	if f.record != nil {
		return c.isAccepted()
	}
	return f.isGrant(c.lock())
}

// inDispute reports whether the key cannot be copied yet. A lock beside a register value may
// be an orphan, which would override that value if it gained a quorum.
func (f *found) inDispute() bool { return f.disputed || f.copies > 0 && (f.owned || f.isAccepted()) }

// resolve splits merged keys, in place, into those to copy and those in dispute.
//
// A fencing token is kept only if every source has it. One that a minority proposed may be
// smaller than an earlier holder's, and must not gain a quorum.
func resolve(merged []found, sources int) (agreed []found, disputed []string) {
	agreed = merged[:0]
	for _, f := range merged {
		if f.copies < sources {
			f.tag.fence = 0
		}
		switch {
		case f.inDispute():
			disputed = append(disputed, f.key)
		case f.copies > 0 && !f.freezes: // in format 3 a string lock prevails over a promise
			f.record, f.ttl = nil, f.lockTTL
			agreed = append(agreed, f)
		case f.copies > 0 || f.record != nil:
			agreed = append(agreed, f)
		}
	}
	return agreed, disputed
}

// locksAmong reduces keys, in place, to their string locks, frozen or not.
func locksAmong(keys []found) []found {
	locks := keys[:0]
	for _, f := range keys {
		if f.record = nil; f.copies > 0 {
			locks = append(locks, f)
		}
	}
	return locks
}
