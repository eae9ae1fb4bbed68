//go:build linux

package caller

import (
	"context"
	"fmt"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

// Callers with a shared token acquire and release on a common beat, so that their commands
// race. They move to the next key together, because a failed release blocks one for its TTL.
const (
	beat        = 15 * time.Millisecond
	beatsPerKey = 12
)

// awaitBeat sleeps until the next beat and returns its number.
func (c *caller) awaitBeat() int {
	now := c.crew.Ledger.Now()
	time.Sleep(beat - now%beat)
	return int(now/beat) + 1
}

func (c *caller) shortConstant(context.Context) { c.share("1") }

// longConstant uses a token that looks unique.
func (c *caller) longConstant(context.Context) { c.share("6f1c0b52-9d3e-4a77-b8a4-0e5d2c91f3ab") }

// perProcess makes each two callers threads of one process, whose name is the token.
func (c *caller) perProcess(context.Context) { c.share(fmt.Sprintf("host:%d", c.number/2)) }

// share takes a lock once with a token that other callers use at the same moment, and
// sends each command through any proxy.
func (c *caller) share(token string) {
	key, ttl := fmt.Sprintf("%s:%d", c.prefix, c.awaitBeat()/beatsPerKey%c.keys), c.ttl()
	h := c.try(c.proxy(), key, token, ttl, acquire(key, token, ttl))
	if h == nil {
		return
	}
	if c.chance(30) {
		c.look(c.proxy(), h)
	}
	if c.chance(30) && h.Left() > 0 {
		c.extendShared(h)
	}
	if c.awaitBeat(); c.chance(95) && h.Left() > 0 {
		c.releaseShared(h)
	}
}

// extendShared extends a lock. A late extend may reach the next holder's lock instead,
// so it never shortens a lock, and counts only if it is answered in time.
func (c *caller) extendShared(h *ledger.Hold) {
	r := c.do(c.proxy(), h.Key, extends[c.rand.IntN(len(extends))](h.Key, h.Token, LongestTTL)...)
	switch {
	case r.yes() && h.Left() > 0:
		h.Extended(LongestTTL, r.sent, r.arrived)
	case r.no():
		h.Denied(r.sent, r.arrived, "an extend answered "+r.text)
	}
}

// releaseShared releases a lock exactly once. On a single Redis, too, a repeated release
// frees the next holder, and so does one that runs after the lock has expired.
func (c *caller) releaseShared(h *ledger.Hold) {
	args := releases[c.rand.IntN(len(releases))](h.Key, h.Token)
	if c.chance(30) {
		args = []string{"DEL", h.Key}
	}
	done := h.ReleasingShared()
	r := c.do(c.proxy(), h.Key, args...)
	if !r.known() {
		done(2 * c.crew.OpTimeout)
		return
	}
	if r.no() {
		h.Denied(r.sent, r.arrived, "a release answered "+r.text)
	}
	done(0)
}
