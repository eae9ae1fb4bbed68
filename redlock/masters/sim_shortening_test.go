package masters

import (
	"maps"
	"testing"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
)

// noteShortening recognizes [expected.LateShortening] in an applied call: its round began before the
// holder's last command, and has cut a copy without which no majority covers that command's TTL.
func (g *simMessage) noteShortening(ttlBefore int64) {
	s, table := g.link.s, g.call.Table
	if table.TTLAtMost == 0 || table.Mine.Effect != redlock.Expire {
		return
	}
	for _, c := range s.clients {
		endsEarly := func(m *simMaster) bool {
			token, ttl := m.lockAt(table.Key)
			return string(token) != string(c.token) || s.now+millis(int(ttl)) < c.until
		}
		overtaken := c.holds() && string(c.token) == string(table.Token) && g.call.Begun+g.link.proxy.behind < c.sent
		if overtaken && ttlBefore >= (c.until-s.now).Milliseconds() && endsEarly(g.link.master) && s.noQuorumWithout(endsEarly) {
			s.expectFailure(expected.LateShortening, string(table.Key))
			c.until = s.now
		}
	}
}

// One slow link does no harm. The bug needs a second one, which misses the extension, and an
// extension to about the lock's first expiry.
func TestSimulatedLateShortening(t *testing.T) {
	for _, tt := range []struct {
		slowLinks          int
		acquired, extended int64
		want               failureCounts
	}{
		{1, lastTTL, lastTTL - 500, nil},
		{2, redlock.Forever, lastTTL, nil},
		{2, lastTTL, lastTTL / 2, nil},
		{2, lastTTL / 2, lastTTL, nil},
		{2, lastTTL, lastTTL - 500, failureCounts{expected.LateShortening: 1}},
	} {
		granted := false
		s := format4.run(1, func(c *simConfig) {
			c.stage(func(s *sim) {
				holder := newSimClient(s, 0)
				holder.token, s.clients = []byte("a"), []*simClient{holder}
				acquire, short, long := s.acquire("a"), s.extend("a"), s.extend("a")
				acquire.Absent.TTL, short.Mine.TTL, long.Mine.TTL = tt.acquired, 300, tt.extended
				s.lasts(2000)
				s.try(100, 0, acquire)
				s.at(190, func() { s.block(0, 1, 200) })
				s.try(200, 0, short)
				if tt.slowLinks == 2 {
					s.at(290, func() { s.block(1, 2, 400) })
				}
				s.try(300, 1, long, func() {
					holder.sent = s.now
					holder.entitle(s.now, s.now, long.Mine.TTL, "extend")
				})
				s.try(650, 0, s.acquire("rival"), func() { granted = true })
			})
		})
		if report(t, 1, s); granted != (tt.want != nil) || !maps.Equal(s.count.failures, tt.want) {
			t.Errorf("%+v: got a second holder %v and %v; delete the entry if it is fixed", tt, granted, s.count.failures)
		}
	}
}

// Two masters can execute concurrent shortenings in different orders. Neither command may then
// fail or wait for the third master.
func TestSimulatedConcurrentShortenings(t *testing.T) {
	for seed := range uint64(60) {
		applied := 0
		s := format4.run(seed, func(c *simConfig) {
			c.stage(func(s *sim) {
				s.try(100, 0, s.acquireForLong("a"))
				for proxy := range 2 {
					s.at(190, func() { s.block(proxy, 2, never) })
					expire := redlock.Swap{Key: simKey, Other: redlock.Leaf{Effect: redlock.Expire, TTL: 5000 + 5000*int64(proxy)*int64(seed%2)}}
					s.try(200, proxy, expire, func() {
						if applied++; s.now > millis(300) {
							s.fault("EXPIRE waited for the silent master")
						}
					})
				}
				s.lasts(4000)
			})
		})
		if report(t, seed, s); applied != 2 {
			t.Errorf("seed %d: %d of 2 commands were applied", seed, applied)
		}
	}
}
