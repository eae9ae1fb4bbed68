package proxy

import (
	"time"

	"redlock-proxy/redlock/glob"
)

// WaitRule queues acquires of the keys that match a pattern for up to Time.
type WaitRule struct {
	Keys string
	Time time.Duration
}

// waitFor returns how long an acquire of key may be queued; 0 if not at all.
func (c *Config) waitFor(key []byte) time.Duration {
	if c.WaitTime > 0 && glob.Match(c.WaitKeys, key) {
		return c.WaitTime
	}
	for _, rule := range c.Waits {
		if glob.Match(rule.Keys, key) {
			return rule.Time
		}
	}
	return 0
}
