package register

import (
	"encoding/binary"
	"slices"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register/acceptor"
)

// header is what a stored value begins with.
type header struct {
	// horizon is for how many milliseconds after the birth of the value a key can be alive
	// in it, or in any that was accepted before: a slow master may still hold that one.
	horizon int64
	// changes are the ballots of the last changes, the newest first, one for each proxy.
	changes []acceptor.Ballot
	// freezes are the keys that an Accept of the value freezes, see freeze.go.
	freezes []acceptor.Key
}

// hasFreezes is a flag in the number of changes. Only record format 4 sets it.
const hasFreezes = 0x80

// maxChanges is how many are remembered.
const maxChanges = 8

// parse splits a stored value.
func parse(stored []byte) (h header, value []byte, ok bool) {
	if len(stored) == 0 {
		return h, nil, true
	}
	horizon, w := binary.Uvarint(stored)
	if w <= 0 || w >= len(stored) || horizon > uint64(redlock.Forever) || stored[w]&^hasFreezes > maxChanges {
		return h, nil, false
	}
	h.horizon = int64(horizon)
	n, rest := int(stored[w]&^hasFreezes), stored[w+1:]
	if len(rest) < 16*n {
		return h, nil, false
	}
	for ; n > 0; n-- {
		h.changes = append(h.changes, acceptor.Ballot{
			Time:  int64(binary.BigEndian.Uint64(rest)),
			Proxy: binary.BigEndian.Uint64(rest[8:]),
		})
		rest = rest[16:]
	}
	if stored[w]&hasFreezes != 0 {
		h.freezes, rest, ok = parseFreezes(rest)
		return h, rest, ok
	}
	return h, rest, true
}

// parseFreezes reads keys, each as its length, name and life, up to a length of 0.
func parseFreezes(text []byte) (keys []acceptor.Key, rest []byte, ok bool) {
	for {
		n, w := binary.Uvarint(text)
		if w <= 0 || n > uint64(len(text)-w) {
			return nil, nil, false
		}
		if text = text[w:]; n == 0 {
			return keys, text, true
		}
		life, w := binary.Uvarint(text[n:])
		if w <= 0 || life > uint64(redlock.Forever) {
			return nil, nil, false
		}
		keys, text = append(keys, acceptor.Key{Name: text[:n], Life: int64(life)}), text[int(n)+w:]
	}
}

// Value returns the value in a master's record, as [Op.Run] would get it. ok is false if no
// register has written the record.
func Value(held *acceptor.Record) (value []byte, ok bool) {
	_, value, ok = parse(held.Value)
	return value, ok
}

// store is the opposite of parse.
func (h *header) store(value []byte) []byte {
	dst := make([]byte, 0, binary.MaxVarintLen64+1+16*len(h.changes)+128*len(h.freezes)+len(value))
	dst = binary.AppendUvarint(dst, uint64(h.horizon))
	count := len(dst)
	dst = append(dst, byte(len(h.changes)))
	for _, b := range h.changes {
		dst = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(b.Time)), b.Proxy)
	}
	for _, key := range h.freezes {
		dst = append(binary.AppendUvarint(dst, uint64(len(key.Name))), key.Name...)
		dst = binary.AppendUvarint(dst, uint64(key.Life))
	}
	if len(h.freezes) > 0 {
		dst[count] |= hasFreezes
		dst = append(dst, 0)
	}
	return append(dst, value...)
}

// after is the header of a value that a ballot has made of the one with this header.
func (h *header) after(b acceptor.Ballot) header {
	others := slices.DeleteFunc(slices.Clone(h.changes), func(c acceptor.Ballot) bool { return c.Proxy == b.Proxy })
	changes := append([]acceptor.Ballot{b}, others...)
	return header{h.horizon, changes[:min(len(changes), maxChanges)], h.freezes}
}

// has reports whether a change is part of the value. It is not known if later ones have
// pushed it out. Those are above followed.
func (h *header) has(b, followed acceptor.Ballot) (has, known bool) {
	if slices.Contains(h.changes, b) {
		return true, true
	}
	return false, len(h.changes) < maxChanges || h.changes[maxChanges-1].Less(followed)
}
