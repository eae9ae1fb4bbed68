//go:build linux

package caller

import (
	"fmt"
	"slices"
	"strconv"
	"time"
)

// Holder keeps locks through an outage. Nobody else uses its keys, so nothing is exempt.
// Except for Outlast, its methods need a quorum.
type Holder struct {
	*owner
	held []heldLock
}

type heldLock struct {
	key, token string
	until      time.Duration // counted from the request
}

const locksPerTake = 24

// NewHolder returns a holder without locks.
func NewHolder(c *Crew) *Holder {
	m := &Maintenance{crew: c, proxies: make([]backend, len(c.Proxies))}
	m.owners = []*owner{{caller: c.newCallers("outage", 1)[0], m: m, restarts: make([]int, len(c.Proxies)), expected: map[string]string{}}}
	return &Holder{owner: m.owners[0]}
}

// Take acquires some new locks.
func (h *Holder) Take(ttl time.Duration) {
	defer h.close()
	for range locksPerTake {
		l := heldLock{h.newKey(), h.token(), h.crew.Ledger.Now() + ttl}
		if h.once(l.key, acquire(l.key, l.token, ttl), "+OK") {
			h.held, h.expected[l.key] = append(h.held, l), strconv.Quote(l.token)
			h.crew.Ledger.Count()
		}
	}
}

// ReleaseHalf ends the older half of the locks, by script, DEL and GETDEL in turn.
func (h *Holder) ReleaseHalf() {
	defer h.close()
	half := len(h.held) / 2
	for i, l := range h.held[:half] {
		switch i % 3 {
		case 0:
			h.end(l.key, releases[0](l.key, l.token), ":1", ":0")
		case 1:
			h.end(l.key, []string{"DEL", l.key}, ":1", ":0")
		default:
			h.end(l.key, []string{"GETDEL", l.key}, strconv.Quote(l.token), "$-1")
		}
	}
	h.held = h.held[half:]
}

// Audit checks that each held lock is there, and that each released one is gone.
func (h *Holder) Audit() { h.m.Audit() }

// Outlast asks for each held lock with another token until it is granted. That must happen after
// its expiry, and within grace of it.
func (h *Holder) Outlast(grace time.Duration) {
	defer h.close()
	for len(h.held) > 0 {
		h.held = slices.DeleteFunc(h.held, func(l heldLock) bool { return h.challenge(l, grace) })
		h.sleep(100*time.Millisecond, 300*time.Millisecond)
	}
}

// challenge makes one attempt, and reports whether it was the last.
func (h *Holder) challenge(l heldLock, grace time.Duration) bool {
	switch r := h.do(h.proxy(), l.key, acquire(l.key, h.token(), time.Second)...); {
	case r.yes() && r.arrived < l.until:
		h.crew.Ledger.Violate(l.key, fmt.Sprintf("two holders: granted again %v before its expiry", l.until-r.arrived))
	case r.yes():
		h.crew.tally("locks granted again only after their expiry")
	case r.sent > l.until+grace:
		h.crew.Ledger.Violate(l.key, fmt.Sprintf("not available %v after its expiry: %s", grace, r.text))
	default:
		return false
	}
	delete(h.expected, l.key)
	return true
}
