package masters

import (
	"maps"
	"testing"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/membership"
)

// getSetLog follows a client's last GETSET in record format 3, to recognize [expected.ErasedVote].
type getSetLog struct {
	token  string
	free   membership.Bitset // masters on which it found no value
	erased membership.Bitset // those of them on which a release has deleted the key since
}

func (s *sim) observeGetSet(g *simMessage, v *verdict) {
	table := g.call.Table
	if _, round := g.call.Round(); !round || !v.applied || s.cfg.lock != byGetSet || string(table.Key) != string(simKey) {
		return
	}
	for _, c := range s.clients {
		switch l := &c.lastGetSet; {
		case table.Mine.Effect == redlock.Delete:
			l.erased |= l.free & (1 << g.link.index)
		case table.Other.Effect == redlock.Set && string(table.Other.Value) == string(c.token) && v.before.Kind == redlock.Absent:
			if l.token != string(c.token) {
				*l = getSetLog{token: string(c.token)}
			}
			l.free.Set(g.link.index)
		}
	}
}

// expectErasedVote reports whether the client's grant has a quorum only with an erased vote.
func (c *simClient) expectErasedVote() bool {
	l, need := &c.lastGetSet, len(c.s.members())/2+1
	found := l.token == string(c.token) && countOf(l.free) >= need && countOf(l.free&^l.erased) < need
	if found {
		c.s.expectFailure(expected.ErasedVote, string(simKey))
	}
	return found
}

// A slow GETSET reaches m0 before a rival's, m2 after it, and m1 after the rival's release.
func TestSimulatedErasedVote(t *testing.T) {
	for _, tt := range []struct {
		format   simFormat
		holders  int
		failures failureCounts
	}{{format3, 2, failureCounts{expected.ErasedVote: 1}}, {format4, 1, nil}} {
		holders := 0
		s := tt.format.run(1, func(c *simConfig) {
			c.stage(func(s *sim) { getSetAroundARelease(s, &holders) })
			c.lock = byGetSet
		})
		if report(t, 1, s); holders != tt.holders || !maps.Equal(s.count.failures, tt.failures) {
			t.Errorf("%v: got %d holders and %v, want %d and %v; delete the entry if it is fixed", tt.format, holders, s.count.failures, tt.holders, tt.failures)
		}
	}
}

func getSetAroundARelease(s *sim, holders *int) {
	slow := newSimClient(s, 0)
	slow.token, s.clients = []byte("slow"), []*simClient{slow}
	getSet := func(ms, proxy int, token string, granted func()) {
		swap := s.acquireForLong(token)
		swap.Other = swap.Absent
		s.ask(millis(ms), proxy, swap, func(out *redlock.Outcome) {
			if out.Err == nil && out.Case == redlock.CaseAbsent {
				*holders++
				granted()
			}
		})
	}
	s.at(99, func() { s.block(0, 1, 400); s.block(0, 2, 10) })
	getSet(100, 0, "slow", func() { slow.expectErasedVote() })
	getSet(115, 1, "loser", func() {})
	s.at(299, func() { s.block(1, 1, 300) })
	getSet(300, 1, "next", func() {})
	getSet(104, 1, "rival", func() {
		s.try(15, 1, redlock.Swap{Key: simKey, Other: redlock.Leaf{Effect: redlock.Delete}}, func() { *holders-- })
	})
}
