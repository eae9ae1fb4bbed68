package replica

import (
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/register/acceptor"
)

// Copy is one key as one master holds it.
type Copy struct {
	Key   string
	Kind  redlock.Kind
	Value string
	Tag   codec.Tag
	TTL   int64 // remaining milliseconds, or NoTTL
	// Record is set if it is that of a register, whose kind is WrongType. It was born
	// about so many microseconds before Clock time 0 of the reader.
	Record *acceptor.Record
	Frozen *Copy // the string lock in that record, if any
	Owned  bool  // an accepted value has named this tagged key

	Counter bool // in a survey: a string in the register that does not look like a lock
}

// Lock returns the string lock at the key, frozen or not, or nil.
func (c *Copy) Lock() *Copy {
	if c.Kind == redlock.Text {
		return c
	}
	return c.Frozen
}

// InPadding reports whether the copy is a string that has only its padding left.
func (c *Copy) InPadding() bool { return (&redlock.State{Kind: c.Kind, TTL: c.TTL}).InPadding() }

// Remaining is the time that the key has left, in milliseconds.
func (c *Copy) Remaining() int64 {
	if c.TTL == redlock.NoTTL {
		return redlock.Forever // not stored by a proxy
	}
	return c.TTL
}

// Size is the length of the value.
func (c *Copy) Size() int {
	if c.Frozen != nil {
		return len(c.Record.Value) + len(c.Frozen.Value)
	}
	if c.Record != nil {
		return len(c.Record.Value)
	}
	return len(c.Value)
}

// IsLock reports whether proxies may have stored it: a string, or the record of a register.
func (c *Copy) IsLock() bool { return c.Kind == redlock.Text || c.Record != nil }

// Accepted is the ballot of the value, if it is a record of a register that has one.
func (c *Copy) Accepted() (b acceptor.Ballot) {
	if c.Record != nil {
		b = c.Record.Accepted
	}
	return b
}

func (c *Copy) IsAccepted() bool { return c.Accepted() != acceptor.Ballot{} }

// CountColumn counts the masters whose kth answer matches.
func CountColumn[T any](answers [][]T, k int, matches func(*T) bool) (n int) {
	for _, of := range answers {
		if of != nil && matches(&of[k]) {
			n++
		}
	}
	return n
}

// TruncatedAt reports whether a read of so many bytes may have cut a group's value.
func (c *Copy) TruncatedAt(bytes int) bool { return c.Record != nil && len(c.Record.Value) >= bytes }

// Alike reports whether two masters hold the same at a key, until about the same time.
func (c *Copy) Alike(other *Copy, apart int64) bool {
	return c.Kind == other.Kind && c.Value == other.Value && c.Tag.ID == other.Tag.ID && c.Accepted() == other.Accepted() && max(c.TTL-other.TTL, other.TTL-c.TTL) <= apart
}

// BareFreeze is the record at every frozen tagged key. It is never modified.
var BareFreeze = &acceptor.Record{Promised: acceptor.Ballot{Time: 1}}
