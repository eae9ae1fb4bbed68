package keyspace

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// A command uses few keys of a large group. The others stay encoded, or cold: Decode checks and
// ages them, and Encode copies them. Every change of byName must follow a get of that name.

// coldKey is a key in [Keys.encoded]. It has no pointers, so the garbage collector skips it.
type coldKey struct {
	start, end int
	ttl, left  int64
	warm       bool // it has moved to byName, and may have been deleted since
}

func (k *Keys) nameOf(c coldKey) []byte { return (&decoder{rest: k.encoded[c.start:]}).bytes() }

func (k *Keys) findCold(name []byte) (int, bool) {
	return slices.BinarySearchFunc(k.cold, name, func(c coldKey, name []byte) int { return bytes.Compare(k.nameOf(c), name) })
}

// get returns a key, or nil. It decodes a cold one.
func (k *Keys) get(name []byte) *entry {
	e := k.byName[string(name)]
	if e != nil {
		return e
	}
	if i, found := k.findCold(name); found && !k.cold[i].warm {
		d := decoder{rest: k.encoded[k.cold[i].start:]}
		_, e = d.bytes(), new(d.entry(true))
		e.left, e.runs = k.cold[i].left, true
		k.byName[string(name)], k.cold[i].warm = e, true
	}
	return e
}

// appendCold copies those of some keys that are still cold, with their new remaining times.
func (k *Keys) appendCold(dst []byte, keys []coldKey) []byte {
	for _, c := range keys {
		if c.warm {
			continue
		}
		d := decoder{rest: k.encoded[c.start:c.end]}
		if c.ttl > 0 {
			_, _, _ = d.bytes(), d.byte(), d.uint() // the name, the type and the TTL
			dst = binary.AppendVarint(append(dst, k.encoded[c.start:c.end-len(d.rest)]...), c.left)
			d.int()
		}
		dst = append(dst, d.rest...)
	}
	return dst
}

// EachLife calls f with the name and [Keys.LifeOf] of each key, without decoding it. f may use only
// that key.
func (k *Keys) EachLife(f func(name []byte, life int64)) {
	for name, e := range k.byName {
		f([]byte(name), k.life(e.ttl, e.left))
	}
	for _, c := range k.cold {
		if !c.warm {
			f(k.nameOf(c), k.life(c.ttl, c.left))
		}
	}
}

// HasRunningTTL reports whether a key has used up part of the TTL that Decode read.
func (k *Keys) HasRunningTTL() bool {
	for _, e := range k.byName {
		if e.ttl > 0 && e.left < e.ttl && e.runs {
			return true
		}
	}
	return slices.ContainsFunc(k.cold, func(c coldKey) bool { return !c.warm && c.left < c.ttl })
}
