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
}

// maxChanges is how many are remembered.
const maxChanges = 8

// parse splits a stored value.
func parse(stored []byte) (h header, value []byte, ok bool) {
	if len(stored) == 0 {
		return h, nil, true
	}
	horizon, w := binary.Uvarint(stored)
	if w <= 0 || w >= len(stored) || horizon > uint64(redlock.Forever) || stored[w] > maxChanges {
		return h, nil, false
	}
	h.horizon = int64(horizon)
	n, rest := int(stored[w]), stored[w+1:]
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
	return h, rest, true
}

// Value returns the value in a master's record, as [Op.Run] would get it. ok is false if no
// register has written the record.
func Value(held *acceptor.Record) (value []byte, ok bool) {
	_, value, ok = parse(held.Value)
	return value, ok
}

// store is the opposite of parse.
func (h *header) store(value []byte) []byte {
	dst := make([]byte, 0, binary.MaxVarintLen64+1+16*len(h.changes)+len(value))
	dst = binary.AppendUvarint(dst, uint64(h.horizon))
	dst = append(dst, byte(len(h.changes)))
	for _, b := range h.changes {
		dst = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(b.Time)), b.Proxy)
	}
	return append(dst, value...)
}

// after is the header of a value that a ballot has made of the one with this header.
func (h *header) after(b acceptor.Ballot) header {
	others := slices.DeleteFunc(slices.Clone(h.changes), func(c acceptor.Ballot) bool { return c.Proxy == b.Proxy })
	changes := append([]acceptor.Ballot{b}, others...)
	return header{h.horizon, changes[:min(len(changes), maxChanges)]}
}

// has reports whether a change is part of the value. It is not known if later ones have
// pushed it out.
func (h *header) has(b acceptor.Ballot) (has, known bool) {
	if slices.Contains(h.changes, b) {
		return true, true
	}
	return false, len(h.changes) < maxChanges || h.changes[maxChanges-1].Less(b)
}
