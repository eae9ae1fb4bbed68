package keyspace

import (
	"bytes"
	"encoding/binary"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"redlock-proxy/redlock"
)

// version begins every encoding.
const version = 1

// endless is the bit beside the type of a key that has no end.
const endless = 0x80

// Further bits beside the type, which only record format 4 sets.
const (
	granted   = 0x40 // a grant ID and a fencing token follow the expiry
	plainLock = 0x20 // see [Lock.Plain]
)

// kindIn returns the type in a byte that also has these bits.
func kindIn(b byte) kind { return kind(b &^ (endless | granted | plainLock)) }

var errEncoding = errors.New("keyspace: invalid group encoding")

// Encode appends the keys to dst, and nothing if there is none. The TTLs in it begin now.
func (k *Keys) Encode(dst []byte) []byte {
	if len(k.byName) == 0 && k.Life() == 0 {
		return dst
	}
	dst = append(dst, version)
	names, copied := slices.AppendSeq(make([]string, 0, 4), maps.Keys(k.byName)), 0
	slices.Sort(names)
	for _, name := range names {
		next, _ := k.findCold([]byte(name))
		dst, copied = k.appendCold(dst, k.cold[copied:next]), next
		dst = k.byName[name].dump(appendBytes(dst, []byte(name)))
	}
	return k.appendCold(dst, k.cold[copied:])
}

// dump appends the type, expiry, grant and content of a key.
func (e *entry) dump(dst []byte) []byte {
	flags := len(dst)
	if dst = append(dst, byte(e.kind)); e.ttl == 0 {
		dst[flags] |= endless
	} else {
		dst = binary.AppendVarint(binary.AppendUvarint(dst, uint64(e.ttl)), e.left)
	}
	if e.grant.plain {
		dst[flags] |= plainLock
	}
	if e.grant.id != 0 {
		dst[flags] |= granted
		dst = binary.AppendVarint(binary.AppendUvarint(dst, uint64(e.grant.id)), e.grant.fence)
	}
	return e.encode(dst)
}

// Print tells whether a key is still what it was, but for its TTL: it is another one, very
// likely, for whatever else the key holds, and 0 if there is none.
func (k *Keys) Print(name []byte) uint64 {
	k.use(name)
	e := k.get(name)
	if e == nil {
		return 0
	}
	return xxh3.Hash(e.encode([]byte{byte(e.kind)})) ^ uint64(e.grant.id)
}

// Content is what a key holds: the bytes of a string, or all elements in one piece; nil if
// there is no such key.
func (k *Keys) Content(name []byte) (content []byte, isString bool) {
	k.use(name)
	switch e := k.get(name); {
	case e == nil:
		return nil, false
	case e.kind == kindString:
		return append([]byte{}, e.text...), true
	default:
		return e.encode(nil), false
	}
}

func (e *entry) encode(dst []byte) []byte {
	if e.kind == kindString {
		return appendBytes(dst, e.text)
	}
	dst = binary.AppendUvarint(dst, uint64(e.length()))
	for _, b := range e.list {
		dst = appendBytes(dst, b)
	}
	for i := range e.members.list {
		m := &e.members.list[i]
		dst = appendBytes(dst, m.name)
		switch e.kind {
		case kindHash:
			dst = appendBytes(dst, m.value)
		case kindSorted:
			dst = binary.BigEndian.AppendUint64(dst, math.Float64bits(m.score))
		}
	}
	return dst
}

func appendBytes(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// Decode reads the keys of a group from what Encode made of them so long ago; value may
// be empty. Keys whose time and grace are over are left out. grace is as in [New].
func Decode(group, value []byte, age time.Duration, grace func(ttl int64) int64) (*Keys, error) {
	k := New(group, grace)
	if len(value) == 0 {
		return k, nil
	}
	d := decoder{rest: value}
	if d.byte() != version {
		return nil, errEncoding
	}
	k.encoded, k.cold = value, make([]coldKey, 0, min(len(value)/64+1, 4096))
	for last := []byte(nil); len(d.rest) > 0; {
		start, name := len(value)-len(d.rest), d.bytes()
		if last != nil && bytes.Compare(name, last) <= 0 {
			d.fail() // every release sorts the keys
		}
		e := d.entry(false)
		if 0 < e.left && e.left <= age.Milliseconds() {
			k.expired = append(k.expired, name)
		}
		if last = name; !d.bad && k.survives(&e, age) {
			k.cold = append(k.cold, coldKey{start: start, end: len(value) - len(d.rest), ttl: e.ttl, left: e.left})
			k.usage.add(&e, name)
		}
	}
	if d.bad {
		return nil, errEncoding
	}
	return k, nil
}

// HasExpired reports whether the TTL of a key has ended between Encode and Decode. Only the age that
// Decode was given shows that, until the keys are encoded again.
func (k *Keys) HasExpired(name []byte) bool {
	_, found := slices.BinarySearchFunc(k.expired, name, bytes.Compare)
	return found
}

// survives ages a key, and reports whether its TTL or its grace is still running.
func (k *Keys) survives(e *entry, age time.Duration) bool {
	if e.ttl == 0 {
		return true
	}
	e.left -= age.Milliseconds()
	return e.left+k.grace(e.ttl) > 0
}

// decoder reads values from what is left of an encoding. Once it is bad all it reads is
// nothing.
type decoder struct {
	rest []byte
	bad  bool
}

func (d *decoder) fail() {
	d.bad, d.rest = true, nil
}

func (d *decoder) byte() byte {
	if b := d.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (d *decoder) uint() uint64 {
	n, size := binary.Uvarint(d.rest)
	if size <= 0 {
		d.fail()
		return 0
	}
	d.rest = d.rest[size:]
	return n
}

// int undoes the zigzag encoding of binary.AppendVarint.
func (d *decoder) int() int64 {
	n := d.uint()
	return int64(n>>1) ^ -int64(n&1)
}

// take returns the next n bytes, or nil if there are fewer.
func (d *decoder) take(n uint64) []byte {
	if n > uint64(len(d.rest)) {
		d.fail()
		return nil
	}
	b := d.rest[:n:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) bytes() []byte { return d.take(d.uint()) }

func (d *decoder) score() float64 {
	if b := d.take(8); b != nil {
		return math.Float64frombits(binary.BigEndian.Uint64(b))
	}
	return 0
}

// entry reads and checks a key. Unless whole is set, it only adds up the size of the elements.
func (d *decoder) entry(whole bool) (e entry) {
	b := d.byte()
	e.kind = kindIn(b)
	if b&endless == 0 {
		e.ttl, e.left = int64(d.uint()), d.int()
		if e.ttl <= 0 || e.ttl > redlock.Forever || e.left > e.ttl || e.left < -redlock.Forever {
			d.fail()
		}
	}
	if b&granted != 0 {
		e.grant = grant{redlock.GrantID(d.uint()), d.int(), b&plainLock != 0}
		if e.grant.id == 0 {
			d.fail()
		}
	}
	if e.kind == kindString {
		e.text = d.bytes()
		return e
	}
	n := d.uint()
	if n == 0 || n > uint64(len(d.rest)) || e.kind == anyKind || e.kind > kindHash {
		d.fail()
		return e
	}
	if whole && e.kind == kindList {
		e.list = make([][]byte, 0, n)
	} else if whole {
		e.members.list = make([]member, 0, n)
	}
	for i, last := 0, (member{}); i < int(n); i++ {
		m := d.member(e.kind, i)
		if e.kind == kindSorted && i > 0 && compareMembers(m, last) < 0 {
			d.fail()
		}
		switch last = m; {
		case !whole:
			e.listBytes += e.kind.overhead() + len(m.name) + len(m.value)
		case e.kind == kindList:
			e.list, e.listBytes = append(e.list, m.name), e.listBytes+len(m.name)
		default:
			e.members.list = append(e.members.list, m)
			e.members.bytes += len(m.name) + len(m.value)
		}
	}
	return e
}

// member reads the ith member of a key. The element of a list has only a name.
func (d *decoder) member(of kind, i int) member {
	m := member{name: d.bytes(), score: float64(i)}
	switch of {
	case kindHash:
		m.value = d.bytes()
	case kindSorted:
		if m.score = d.score(); math.IsNaN(m.score) {
			d.fail()
		}
	}
	return m
}
