//go:build linux

package caller

import (
	"strconv"
	"time"
)

// Scripted is the workload whose faults are timed for a single lock. The holder uses the first
// proxy, and the other client the last.
const Scripted = "scripted"

// Contest takes a lock and calls granted. A rival then asks for the lock until it expires.
func (c *Crew) Contest(key string, ttl time.Duration, granted func()) {
	callers := c.newCallers(key, 2)
	defer closeAll(callers)
	h := callers[0].try(0, key, "holder", ttl, acquire(key, "holder", ttl))
	if granted(); h == nil {
		return
	}
	for rival := callers[1]; h.Left() > 0; time.Sleep(leastPatience) {
		rival.try(len(c.Proxies)-1, key, "rival", ttl, acquire(key, "rival", ttl))
	}
	c.tally("scripted faults")
}

// HoldAndUse takes a lock and calls granted. It then reads and extends the lock, which must not appear free.
func (c *Crew) HoldAndUse(key string, granted func()) {
	client, ttl := c.newCallers(key, 1)[0], LongestTTL+2*c.OpTimeout
	defer client.close()
	if h := client.try(0, key, "holder", ttl, acquire(key, "holder", ttl)); h != nil {
		granted()
		client.look(0, h)
		client.extend(0, h, ttl)
		c.tally("scripted faults")
	}
}

// ReleaseAndRead takes a lock, calls granted and releases it. If that succeeds, the lock must be gone.
func (c *Crew) ReleaseAndRead(key string, granted func()) {
	const token = "holder"
	client := c.newCallers(key, 1)[0]
	defer client.close()
	if r := client.do(0, key, acquire(key, token, LongestTTL)...); !r.yes() {
		return
	}
	granted()
	released := client.do(0, key, releases[0](key, token)...)
	if read := client.do(len(c.Proxies)-1, key, "GET", key); released.yes() && read.text == strconv.Quote(token) {
		c.Ledger.Violate(key, "the lock is still held after its release answered "+released.text)
	}
	c.tally("scripted faults")
}
