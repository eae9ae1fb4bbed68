package commands

import (
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/redlock/keyspace"
)

// The digest of Redis 8.4. Masters of other versions cannot compute it, so the proxy
// does, from the value that a quorum holds, and commits on exactly that value.

// modelDigest is DIGEST key.
func modelDigest(m *machine, args [][]byte) (lua.Value, error) {
	k, err := m.touch(args[1])
	if err != nil || !k.exists() {
		return m.null(), err
	}
	value, err := m.content(args[1])
	d := keyspace.DigestOf(value)
	return lua.Str(d[:]), err
}

// sameDigest is whether the string at a key has a digest.
func (m *machine) sameDigest(k *modelKey, digest []byte) (bool, error) {
	value, err := m.content(k.key)
	if err == nil && len(digest) != keyspace.DigestLength {
		_, err = m.fail(keyspace.BadDigest)
	}
	return keyspace.HasDigest(value, digest), err
}
