// Package keyname defines what the name of a key means to the proxies: its group, and whether it
// is reserved, resident in the register or a receipt.
//
// These rules determine where data is stored, so all proxies on the same masters must agree on them.
package keyname

import "bytes"

// ReservedPrefix begins the keys and channels that proxies use for themselves.
const ReservedPrefix = "redlock-proxy:"

// ResidentPrefix begins the keys for which [IsResident] is true.
const ResidentPrefix = "redisson_unlock_latch:"

// Group returns a key's hash tag as Redis Cluster defines it, or the key itself if it has none.
func Group(key []byte) []byte {
	if _, tag, ok := bytes.Cut(key, []byte("{")); ok {
		if end := bytes.IndexByte(tag, '}'); end > 0 {
			return tag[:end]
		}
	}
	return key
}

// IsReserved reports whether a key or channel belongs to the proxies.
func IsReserved[T string | []byte](name T) bool {
	return len(name) >= len(ReservedPrefix) && string(name[:len(ReservedPrefix)]) == ReservedPrefix
}

// IsResident reports whether only the register stores the key. The rule is part of record format 4.
//
// Before the register uses a key, it must rule out a string lock of that name, which takes a
// round. Redisson writes a marker with a new name on every release. Redlock never stores
// those markers, so they need neither that round nor a freeze.
func IsResident(key []byte) bool {
	return len(key) > len(ResidentPrefix) && string(key[:len(ResidentPrefix)]) == ResidentPrefix
}
