package keyspace

import "bytes"

// Group is what a key is kept under, by the rule of Redis Cluster: the text between
// its first '{' and the next '}' if there is any, or else the key itself.
func Group(key []byte) []byte {
	if _, tag, ok := bytes.Cut(key, []byte("{")); ok {
		if end := bytes.IndexByte(tag, '}'); end > 0 {
			return tag[:end]
		}
	}
	return key
}

// Group returns the name of the group.
func (k *Keys) Group() []byte { return k.group }
