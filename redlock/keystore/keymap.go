package keystore

import (
	"bytes"
	"maps"
	"slices"

	"redlock-proxy/redlock/keyspace"
)

// keyMap is a set of keys by group.
type keyMap map[string]map[string]struct{}

func (m keyMap) add(keys ...[]byte) keyMap {
	for _, key := range keys {
		group := string(keyspace.Group(key))
		if m[group] == nil {
			m[group] = map[string]struct{}{}
		}
		m[group][string(key)] = struct{}{}
	}
	return m
}

func (m keyMap) has(keys ...[]byte) bool {
	return !slices.ContainsFunc(keys, func(key []byte) bool {
		_, ok := m[string(keyspace.Group(key))][string(key)]
		return !ok
	})
}

func (m keyMap) merge(other keyMap) {
	for group := range other {
		m.add(other.keys(group)...)
	}
}

// groups returns the groups in the order in which transactions lock them.
func (m keyMap) groups() []string { return slices.Sorted(maps.Keys(m)) }

func (m keyMap) keys(group string) (keys [][]byte) {
	for _, key := range slices.Sorted(maps.Keys(m[group])) {
		keys = append(keys, []byte(key))
	}
	return keys
}

// take removes and returns the first n keys of a group.
func (m keyMap) take(group string, n int) [][]byte {
	keys := m.keys(group)
	if len(keys) <= n {
		delete(m, group)
		return keys
	}
	for _, key := range keys[:n] {
		delete(m[group], string(key))
	}
	return keys[:n]
}

// used returns the keys that a run accessed.
func used(accessed []Access) keyMap {
	m := keyMap{}
	for i := range accessed {
		m.add(accessed[i].Key)
	}
	return m
}

// commonGroup returns the group of the first key, and whether all are in it.
func commonGroup(keys [][]byte) (group []byte, all bool) {
	if len(keys) > 0 {
		group = keyspace.Group(keys[0])
	}
	return group, !slices.ContainsFunc(keys, func(key []byte) bool { return !bytes.Equal(keyspace.Group(key), group) })
}
