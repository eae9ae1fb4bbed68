package keystore

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
)

// A value has three optional parts: notes (see noteMarker), the state of transactions, and the
// keys, whose encoding begins with 1. envelope begins the second; its length and JSON follow.
const envelope = 2

var errEncoding = errors.New("invalid metadata in a group's value")

// Contents is the decoded value of a group.
type Contents struct {
	Keys *keyspace.Keys
	meta metadata
}

// metadata is a stored format.
type metadata struct {
	Notes   []note   `json:"-"`
	Intent  *intent  `json:"intent,omitempty"`
	Commits []commit `json:"commits,omitempty"`
}

// Inspect decodes a value whose TTLs began age ago. grace is [redlock.Quorum.Grace].
func Inspect(value []byte, age time.Duration, grace func(ttl int64) int64) (*Contents, error) {
	c := new(Contents)
	return c, c.decode(nil, value, age, grace)
}

func (c *Contents) decode(group, value []byte, age time.Duration, grace func(ttl int64) int64) (err error) {
	if c.meta.Notes, value, err = decodeNotes(value); err != nil {
		return err
	}
	if len(value) > 0 && value[0] == envelope {
		n, w := binary.Uvarint(value[1:])
		if w <= 0 || n > uint64(len(value)-1-w) || json.Unmarshal(value[1+w:][:n], &c.meta) != nil {
			return errEncoding
		}
		value = value[1+w:][n:]
	}
	for i := range c.meta.Notes {
		c.meta.Notes[i].Age += age.Milliseconds()
	}
	c.meta.Notes = slices.DeleteFunc(c.meta.Notes, func(n note) bool { return n.left() <= 0 })
	c.Keys, err = keyspace.Decode(group, value, age, grace)
	return err
}

func (c *Contents) encode(dst []byte) []byte {
	for i := range c.meta.Notes {
		dst = c.meta.Notes[i].encode(dst)
	}
	if c.Pending() {
		text, _ := json.Marshal(&c.meta) // cannot fail
		dst = append(binary.AppendUvarint(append(dst, envelope), uint64(len(text))), text...)
	}
	return c.Keys.Encode(dst)
}

// Pending reports whether a transaction has not finished with the group.
func (c *Contents) Pending() bool { return c.meta.Intent != nil || len(c.meta.Commits) > 0 }

// Untidy reports whether the value has metadata that stays for long unless [Store.Tidy] visits a key.
func (c *Contents) Untidy(key []byte, noteMargin time.Duration) bool {
	return c.Pending() || countLasting(notesOn(c.meta.Notes, key), noteMargin.Milliseconds()+maxExcess) > 0
}

// Life returns for how many milliseconds the value must be kept.
func (c *Contents) Life() int64 {
	if c.Pending() {
		return redlock.Forever
	}
	life := c.Keys.Life()
	for i := range c.meta.Notes {
		life = max(life, c.meta.Notes[i].left())
	}
	return life
}

// FrozenFor returns for how many milliseconds a key must stay frozen. It adds a quarter,
// because a value that is written often ages more slowly than a freeze.
func (c *Contents) FrozenFor(key []byte) int64 {
	if in := c.meta.Intent; in != nil {
		if _, found := slices.BinarySearchFunc(in.Keys, key, bytes.Compare); found {
			return redlock.Forever
		}
	}
	life := c.Keys.LifeOf(key)
	for _, n := range notesOn(c.meta.Notes, key) {
		life = max(life, n.left())
	}
	return min(life+life/4, redlock.Forever)
}

// Ignores reports whether the copies of a grant are void, because it was adopted or never held.
func (c *Contents) Ignores(key, token []byte, id redlock.GrantID) bool {
	return findNote(c.meta.Notes, redlock.Grant{Key: key, Token: token, ID: id}) != nil
}
