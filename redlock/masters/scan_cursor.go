package masters

import (
	"hash/crc32"

	"redlock-proxy/internal/stage"
)

// Each master orders its keys differently, so a scan walks one master after the other. Any
// N-quorum+1 masters together have every key that a quorum holds.
//
// The last master in the walk that has a key reports it. If the first did, a key would be
// missed that is repaired onto a master after that master was walked.

// cursor is the whole state of a scan, so any proxy can continue it. The zero value is both
// the start and the end.
type cursor struct {
	// masters is the member index of the master being walked, plus one. The connected
	// masters with lower indexes follow.
	masters int
	// check identifies the incarnations of these masters. After a restart or a failure the
	// position means nothing, and the scan starts over.
	check    uint16
	position uint64 // the master's own cursor
}

// A cursor stays below 2^53, as JavaScript clients need, up to 2^30 keys.
const (
	checkShift    = 7
	positionShift = checkShift + 16
	maxPosition   = 1<<(64-positionShift) - 1
)

func parseCursor(n uint64) cursor {
	return cursor{masters: int(n % (1 << checkShift)), check: uint16(n >> checkShift), position: n >> positionShift}
}

func (c cursor) number() uint64 {
	return c.position<<positionShift | uint64(c.check)<<checkShift | uint64(c.masters)
}

func (c cursor) done() bool { return c.masters == 0 }

// start returns the cursor that walks the first N-quorum+1 connected masters.
func (s *scan) start() cursor {
	end := 0
	for left := len(s.listers) - s.voters.Need() + 1; left > 0; end++ {
		if s.listers[end] != nil {
			left--
		}
	}
	return s.cursorBelow(end)
}

// cursorBelow returns the cursor that walks the connected masters below a member index.
func (s *scan) cursorBelow(end int) (c cursor) {
	var sum uint32
	if s.stage == stage.Unified {
		sum = 1 // keys are reported under other names, so an earlier scan starts over
	}
	for i, l := range s.listers[:end] {
		if l != nil {
			sum = crc32.Update(sum, crc32.IEEETable, []byte(l.incarnation()))
			c = cursor{masters: i + 1, check: uint16(sum)}
		}
	}
	return c
}

// resume returns c if it is still valid, and otherwise the start.
func (s *scan) resume(c cursor) cursor {
	valid := s.cursorBelow(min(c.masters, len(s.listers)))
	if valid.position = c.position; c.done() || c != valid {
		return s.start()
	}
	return c
}
