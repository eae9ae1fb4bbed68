package keystore

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"

	"redlock-proxy/redlock"
)

// A group has a note for every lock that it recently adopted, which can be thousands. Notes
// are therefore sorted by key, and have a binary encoding.

// noteRange returns the positions of the notes about a key.
func noteRange(notes []note, key []byte) (from, to int) {
	from = sort.Search(len(notes), func(i int) bool { return bytes.Compare(notes[i].Key, key) >= 0 })
	for to = from; to < len(notes) && bytes.Equal(notes[to].Key, key); {
		to++
	}
	return from, to
}

func notesOn(notes []note, key []byte) []note {
	from, to := noteRange(notes, key)
	return notes[from:to]
}

func addNote(notes []note, n note) []note {
	_, to := noteRange(notes, n.Key)
	return slices.Insert(notes, to, n)
}

// countLasting counts the notes that have more than some milliseconds left.
func countLasting(notes []note, left int64) (n int) {
	for i := range notes {
		if notes[i].left() > left {
			n++
		}
	}
	return n
}

func sortNotes(notes []note) {
	slices.SortStableFunc(notes, func(a, b note) int { return bytes.Compare(a.Key, b.Key) })
}

// noteMarker begins an encoded note. Its flags, token hash, ID, age, life and key length follow
// as unsigned varints, and then its key.
const noteMarker = 3

const noteAdopted = 1 // flag

// HasNotes reports whether a group's value has adoption notes. Its first byte is enough.
func HasNotes(value []byte) bool { return len(value) > 0 && value[0] == noteMarker }

func (n *note) encode(dst []byte) []byte {
	var flags uint64
	if n.Adopted {
		flags |= noteAdopted
	}
	dst = append(dst, noteMarker)
	for _, v := range [...]uint64{flags, n.Token, uint64(n.ID), uint64(n.Age), uint64(n.Life), uint64(len(n.Key))} {
		dst = binary.AppendUvarint(dst, v)
	}
	return append(dst, n.Key...)
}

// decodeNotes reads the notes at the start of a value. Their keys point into it.
func decodeNotes(value []byte) (notes []note, rest []byte, err error) {
	for HasNotes(value) {
		var flags, token, id, age, life, size uint64
		value = value[1:]
		for _, field := range [...]*uint64{&flags, &token, &id, &age, &life, &size} {
			v, width := binary.Uvarint(value)
			if width <= 0 {
				return nil, nil, errEncoding
			}
			*field, value = v, value[width:]
		}
		if size > uint64(len(value)) {
			return nil, nil, errEncoding
		}
		notes = append(notes, note{
			Key: value[:size:size], Token: token, ID: redlock.GrantID(id), Age: int64(age), Life: int64(life),
			Adopted: flags&noteAdopted != 0,
		})
		value = value[size:]
	}
	return notes, value, nil
}
