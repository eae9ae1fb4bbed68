package masters

import (
	"slices"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/dial"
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
func (f *found) confirmable() bool { return f.copies > 0 && f.record == nil && f.tag.fence == 0 }

func (c *scanConn) reread(keys []string, expected []found) ([]copied, error) {
	n := batchOf(keys)
	if !slices.ContainsFunc(expected[:n], func(f found) bool { return f.confirmable() }) {
		return c.batch(keys, wholeValue)
	}
	batch := make([]copied, n)
	if err := c.confirm(expected[:n], batch); err != nil {
		return nil, err
	}
	var others []string
	for i := range batch {
		if !batch[i].isLock() {
			others = append(others, keys[i])
		}
	}
	if len(others) == 0 {
		return batch, nil
	}
	read, err := c.batch(others, wholeValue)
	for i := range batch {
		switch {
		case batch[i].isLock():
		case len(read) == 0:
			return batch[:i], err
		default:
			batch[i], read = read[0], read[1:]
		}
	}
	return batch, nil
}

// confirm sets batch[i] if the master holds the string lock expected[i].
func (c *scanConn) confirm(expected []found, batch []copied) error {
	locks, indexes := make([]*found, 0, len(expected)), make([]int, 0, len(expected))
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
		value, companion, ttl := cutReply(&values), cutReply(&values), cutReply(&ttls)
		left := ttl.Int()
		if f.hasValue(value) && tagIn(companion) == f.tag && ttl.Kind == ':' && left >= 0 && max(left-f.lockTTL, f.lockTTL-left) <= confirmSlack {
			batch[indexes[k]] = copied{key: f.key, kind: redlock.Text, value: f.value, tag: f.tag, ttl: left}
		}
	}
	return nil
}

func (c *scanConn) changed(locks []found) ([]found, error) {
	changed, asked := locks[:0], make([]*found, 0, min(len(locks), readBatch))
	for batch := range slices.Chunk(locks, readBatch) {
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
			sameID := f.tag.id == 0 || tagIn(cutReply(&values)).id == f.tag.id
			if !sameValue || !sameID {
				changed = append(changed, *f)
			}
		}
	}
	return changed, nil
}

func (f *found) hasValue(r dial.Reply) bool { return r.Kind == '$' && r.Text == f.value }

// cutReply removes and returns the first of some replies.
func cutReply(replies *string) (first dial.Reply) {
	first, *replies = dial.Cut(*replies)
	return first
}

// getLocks returns the encoded value of each lock, followed by its companion's if it has an ID.
// If full is set, it reads all companions, and then the TTLs.
func (c *scanConn) getLocks(locks []*found, full bool) (values, ttls string, err error) {
	companion, n, size := companionKey(c.quorum, ""), len(locks), 0
	for _, f := range locks {
		if size += len(f.key) + 16; full || f.tag.id != 0 {
			n, size = n+1, size+len(companion)+2*len(f.key)+24
		}
	}
	out, commands := dial.AppendArgs(dial.AppendHead(make([]byte, 0, size), '*', 1+n), "MGET"), 1
	for _, f := range locks {
		if out = dial.AppendArgs(out, f.key); full || f.tag.id != 0 {
			out = dial.AppendHead(out, '$', len(companion)+len(f.key))
			out = append(append(append(out, companion...), f.key...), "\r\n"...)
		}
	}
	if full {
		for _, f := range locks {
			out, commands = dial.AppendCommand(out, "PTTL", f.key), commands+1
		}
	}
	first, ttls, err := c.exchange("MGET", out, commands)
	if err == nil && first.N != n {
		err = dial.ErrOutOfStep
	}
	return first.Text, ttls, err
}
