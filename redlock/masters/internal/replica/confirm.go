package replica

import (
	"redlock-proxy/internal/dial"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"slices"
)

// Once a resync has read a string lock from one source, native commands can confirm it at half
// the cost of read.lua. Whatever they do not confirm is read by that script.

// confirmSlack is how many milliseconds a confirmed TTL may differ from the expected one.
//
// PTTL follows MGET, but not atomically. If the grant ends in between, its TTL no longer
// protects a holder, and this bound keeps its copy from inheriting the TTL of the next grant.
const confirmSlack = 1000

// confirmable reports whether MGET can confirm a key. MGET cannot tell if a companion is stale.
// That is harmless for an ID, as a copy without one matches every grant, but not for a fencing token.
func (f *Merged) confirmable() bool { return f.Copies > 0 && f.Record == nil && f.Tag.Fence == 0 }

func (c *ScanConn) Reread(keys []string, expected []Merged) ([]Copy, error) {
	n := batchOf(keys)
	if !slices.ContainsFunc(expected[:n], func(f Merged) bool { return f.confirmable() }) {
		return c.Batch(keys, WholeValue)
	}
	batch := make([]Copy, n)
	if err := c.confirm(expected[:n], batch); err != nil {
		return nil, err
	}
	var others []string
	for i := range batch {
		if !batch[i].IsLock() {
			others = append(others, keys[i])
		}
	}
	if len(others) == 0 {
		return batch, nil
	}
	read, err := c.Batch(others, WholeValue)
	for i := range batch {
		switch {
		case batch[i].IsLock():
		case len(read) == 0:
			return batch[:i], err
		default:
			batch[i], read = read[0], read[1:]
		}
	}
	return batch, nil
}

// confirm sets batch[i] if the master holds the string lock expected[i].
func (c *ScanConn) confirm(expected []Merged, batch []Copy) error {
	locks, indexes := make([]*Merged, 0, len(expected)), make([]int, 0, len(expected))
	for i := range expected {
		if expected[i].confirmable() {
			locks, indexes = append(locks, &expected[i]), append(indexes, i)
		}
	}
	values, ttls, err := c.getLocks(locks, true)
	if err != nil {
		return err
	}
	for k, f := range locks {
		value := cutReply(&values)
		companion := cutReply(&values)
		ttl := cutReply(&ttls)
		left := ttl.Int()
		sameGrant := f.hasValue(value) && tagIn(companion) == f.Tag
		hasTTL := ttl.Kind == ':' && left >= 0 // PTTL is negative for a key that is gone or never expires
		if sameGrant && hasTTL && max(left-f.LockTTL, f.LockTTL-left) <= confirmSlack {
			batch[indexes[k]] = Copy{Key: f.Key, Kind: redlock.Text, Value: f.Value, Tag: f.Tag, TTL: left}
		}
	}
	return nil
}

func (c *ScanConn) Changed(locks []Merged) ([]Merged, error) {
	changed, asked := locks[:0], make([]*Merged, 0, min(len(locks), ReadBatch))
	for batch := range slices.Chunk(locks, ReadBatch) {
		asked = asked[:0]
		for i := range batch {
			asked = append(asked, &batch[i])
		}
		values, _, err := c.getLocks(asked, false)
		if err != nil {
			return nil, err
		}
		for _, f := range asked {
			sameValue := f.hasValue(cutReply(&values))
			sameID := f.Tag.ID == 0 || tagIn(cutReply(&values)).ID == f.Tag.ID
			if !sameValue || !sameID {
				changed = append(changed, *f)
			}
		}
	}
	return changed, nil
}

func (f *Merged) hasValue(r dial.Reply) bool { return r.Kind == '$' && r.Text == f.Value }

// cutReply removes and returns the first of some replies.
func cutReply(replies *string) (first dial.Reply) {
	first, *replies = dial.Cut(*replies)
	return first
}

// getLocks returns the encoded value of each lock, followed by its companion's if it has an ID.
// If full is set, it reads all companions, and then the TTLs.
func (c *ScanConn) getLocks(locks []*Merged, full bool) (values, ttls string, err error) {
	companion := codec.CompanionKey(c.quorum, "")
	n, size := len(locks), 0
	for _, f := range locks {
		if size += len(f.Key) + 16; full || f.Tag.ID != 0 {
			n, size = n+1, size+len(companion)+2*len(f.Key)+24
		}
	}
	out, commands := dial.AppendArgs(dial.AppendHead(make([]byte, 0, size), '*', 1+n), "MGET"), 1
	for _, f := range locks {
		if out = dial.AppendArgs(out, f.Key); full || f.Tag.ID != 0 {
			out = dial.AppendHead(out, '$', len(companion)+len(f.Key))
			out = append(append(append(out, companion...), f.Key...), "\r\n"...)
		}
	}
	if full {
		for _, f := range locks {
			out, commands = dial.AppendCommand(out, "PTTL", f.Key), commands+1
		}
	}
	first, ttls, err := c.exchange("MGET", out, commands)
	if err == nil && first.N != n {
		err = dial.ErrOutOfStep
	}
	return first.Text, ttls, err
}
