package keystore

import (
	"bytes"
	"strconv"
	"strings"

	"redlock-proxy/internal/timing"
	"redlock-proxy/redlock"
)

// Awaited returns the key for which a delayed restart waits longest, and that time in milliseconds.
func (c *Contents) Awaited() (key string, longest int64) {
	var found []byte
	c.Keys.EachLife(func(name []byte, life int64) {
		if redlock.IsForever(life) {
			if c.isKnownCounter(string(name)) {
				return
			}
			life = timing.EndlessKeyWait
		}
		if life > longest || life == longest && bytes.Compare(name, found) < 0 {
			found, longest = name, life
		}
	})
	return string(found), longest
}

// isKnownCounter recognizes the health check INCR ping and Redisson's fencing tokens. Any other
// counter may be a lock that belongs to the client whose INCR returned 1.
func (c *Contents) isKnownCounter(name string) bool {
	if name != "ping" && !strings.HasPrefix(name, "redisson_lock_token:") {
		return false
	}
	value, _ := c.Keys.Lock([]byte(name))
	_, err := strconv.ParseUint(string(value.Token), 10, 63)
	return err == nil && !value.Plain
}
