package masters

import (
	"cmp"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register/acceptor"
)

const (
	sameMargin = 2000 // milliseconds added to a copy that already exists, see copy.lua
	copyMargin = 2    // milliseconds that a TTL may have lost while it was read
)

// found is a key as the sources of a resync hold it.
type found struct {
	key      string
	value    string
	tag      tag
	record   *acceptor.Record // of a register; Born is in microseconds of Clock time
	ttl      int64            // the largest, in milliseconds
	copies   int              // sources that hold the key
	disputed bool             // they hold different values or grants
}

// add merges one source's copy, which was received at a Clock time.
func (f *found) add(c *copied, received time.Duration) {
	if !c.isLock() {
		return
	}
	if c.record != nil {
		c.record.Born += received.Microseconds()
	}
	switch {
	case f.record != nil && c.record != nil:
		*f.record = c.record.Merge(*f.record)
	case f.copies == 0, f.record != nil && f.record.Accepted == acceptor.Ballot{}:
		// A string lock prevails over a mere promise, which cannot have had a quorum.
		f.key, f.value, f.tag, f.record, f.copies = c.key, c.value, c.tag, c.record, 0
	case f.record == nil && c.record == nil:
		f.disputed = f.disputed || !f.matches(c)
		f.tag.id = cmp.Or(f.tag.id, c.tag.id)
	case f.record != nil || c.isAccepted():
		f.disputed = true
	}
	if f.tag.fence != c.tag.fence {
		f.tag.fence = 0
	}
	f.ttl = max(f.ttl, c.remaining()+copyMargin)
	f.copies++
}

// matches reports whether a copy is the same grant or, for a register, has any value.
func (f *found) matches(c *copied) bool {
	if f.record != nil {
		return c.isAccepted()
	}
	return c.kind == redlock.Text && c.value == f.value && c.tag.id.Matches(f.tag.id)
}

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
		if f.disputed {
			disputed = append(disputed, f.key)
		} else if f.copies > 0 {
			agreed = append(agreed, f)
		}
	}
	return agreed, disputed
}
