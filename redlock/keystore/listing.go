package keystore

import (
	"bytes"
	"slices"

	"redlock-proxy/internal/keyname"
)

// ResidentSigns returns strings of which an encoded group contains at least one if it holds a
// resident key, or if a transaction may be about to write one. A master can search for them
// without decoding the group.
func ResidentSigns() []string { return []string{keyname.ResidentPrefix, `"intent":`} }

// A transaction is acknowledged once its primary has the commit record, even if another group
// could not be updated. Listings do not wait for intents, so they look the writes up there.

// Primary returns the group that decides the transaction for which this one is reserved.
func (c *Contents) Primary() (group string, reserved bool) {
	if c.meta.Intent == nil {
		return "", false
	}
	return string(c.meta.Intent.Primary), true
}

// Reserves reports whether a transaction may be about to write a key.
func (c *Contents) Reserves(key []byte) bool {
	return c.meta.Intent != nil && slices.ContainsFunc(c.meta.Intent.Keys, func(k []byte) bool { return bytes.Equal(k, key) })
}

// ApplyCommitted replaces the intent of a group with its writes, in memory only. It reports
// false if primary has no commit record for it.
func (c *Contents) ApplyCommitted(group string, primary *Contents) bool {
	i := slices.IndexFunc(primary.meta.Commits, func(record commit) bool { return c.meta.Intent != nil && record.ID == c.meta.Intent.ID })
	if i < 0 {
		return false
	}
	for _, p := range primary.meta.Commits[i].Patches {
		if string(p.Group) != group {
			continue
		}
		for _, w := range p.Writes {
			_ = c.Keys.Restore(w.Key, w.Dump, 0, w.KeepTTL) // an invalid write leaves the key as it was, as in apply
		}
	}
	c.meta.Intent = nil
	return true
}
