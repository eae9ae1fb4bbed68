package masters

import (
	"slices"
	"time"
)

const (
	lastTTL = 60_000
	// calmDown is long enough to connect again and to heal.
	calmDown = 3 * time.Second
)

// simEnd looks at what the masters hold when all have been back for a while: all the
// same, that is, the lock of who holds it, or nothing.
type simEnd struct {
	began   bool
	failed  map[string]bool // tokens of acquires in the last phase that nobody got
	excused map[string]bool // see isBack
	freed   map[string]bool // tokens of locks that were released since
	lost    bool            // a proxy died, and with it what it knew; or the set of masters changed

	abstained bool // a resync left a placeholder, so a key may be undecided or an orphan adopted
}

func (e *simEnd) begin(s *sim) {
	if s.cfg.tokens != uniqueTokens || s.cfg.calm || s.cfg.lock != bySetNX {
		return // copies of one token may look like a lock, and others may give one another TTL
	}
	*e = simEnd{began: true, failed: make(map[string]bool), excused: make(map[string]bool), freed: make(map[string]bool)}
}

// votes reports whether the master does at every proxy, and has for long enough to be healed.
func (m *simMaster) votes() bool {
	for _, l := range m.links {
		if votes, _ := l.u.check.votes(); !votes || m.s.now < l.u.check.since+time.Second {
			return false
		}
	}
	return true
}

// isBack excuses what was left on one master when another one lost its last data, and got the
// same from its disk or by a resynchronisation: then it is a majority (see
// docs/guarantees.md).
func (e *simEnd) isBack(token string) {
	if e.began {
		e.excused[token] = true
	}
}

func (e *simEnd) sent(c *simClient) {
	if e.began && !c.got {
		e.failed[string(c.token)] = true
	}
}

func (e *simEnd) got(c *simClient) {
	c.got = true
	if e.began {
		delete(e.failed, string(c.token))
	}
}

// released is a lock of which no copy must be left either.
func (e *simEnd) released(c *simClient) {
	if e.began {
		e.freed[string(c.token)] = true
	}
}

func (e *simEnd) check(s *sim) {
	members := s.members()
	if !e.began || e.lost || e.abstained || slices.ContainsFunc(members, func(m *simMaster) bool { return m.split() || !m.votes() }) {
		return // a master may wait for the end of locks that it may have forgotten
	}
	s.count.checked++
	for _, pair := range simPairs {
		e.checkKey(s, members, pair[0])
	}
}

func (e *simEnd) checkKey(s *sim, members []*simMaster, key []byte) {
	// Earlier locks end at different times.
	const last = lastTTL / 2 * time.Millisecond
	var holds []string // by member
	for _, m := range members {
		value, ttl := m.lockAt(key)
		if time.Duration(ttl)*time.Millisecond <= last {
			value = nil
		}
		holds = append(holds, string(value))
	}
	if len(slices.Compact(slices.Clone(holds))) > 1 {
		s.fault("%v after the last fault the masters hold %q", calmDown, holds)
		return
	}
	for _, c := range s.clients {
		if c.until > s.now+last && c.locks(key) && holds[0] != string(c.token) {
			s.fault("%s holds %q, the masters hold %q", c.name, c.token, holds[0])
		}
	}
	if (e.freed[holds[0]] || e.failed[holds[0]]) && !e.excused[holds[0]] && !s.cfg.steps {
		s.fault("%q is left, which nobody has", holds[0])
	}
}

// locks reports whether a key is one that the client takes.
func (c *simClient) locks(key []byte) bool {
	if !c.s.cfg.several {
		return string(key) == string(simKey)
	}
	return string(key) == string(c.pair[0]) || string(key) == string(c.pair[1])
}
