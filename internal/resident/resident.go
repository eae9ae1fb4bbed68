// Package resident names the keys that only the register stores.
//
// Before the register uses a key, it must rule out a string lock of that name, which takes a
// round. Redisson writes a marker with a new name on every release. Redlock never stores
// those markers, so they need neither that round nor a freeze.
//
// All proxies on the same masters must agree on these keys: they are part of record format 4.
package resident

const redissonMarker = "redisson_unlock_latch:"

// Key reports whether only the register stores the key.
func Key(key []byte) bool {
	return len(key) > len(redissonMarker) && string(key[:len(redissonMarker)]) == redissonMarker
}
