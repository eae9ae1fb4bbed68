package keyspace

import "redlock-proxy/internal/keyname"

// Group is what a key is kept under, by the rule of Redis Cluster: the text between
// its first '{' and the next '}' if there is any, or else the key itself.
func Group(key []byte) []byte { return keyname.Group(key) }

// Group returns the name of the group.
func (k *Keys) Group() []byte { return k.group }
