package discovery

import "testing"

// cut takes every master and peer from a node. It notices the lost quorum a little later.
func (g group) cut(n *node, remains Service) {
	n.isolated = true
	g.run(takeOverAfter)
	n.serves = remains
}

func (g group) names(t *testing.T, n, want *node, ticks int) {
	t.Helper()
	for tick := range ticks {
		if got := n.named().ID; got != want.self.ID {
			t.Fatalf("tick %d: %s names %s, want %s", tick, n.self.ID, got, want.self.ID)
		}
		g.run(1)
	}
}

func TestIsolatedProxy(t *testing.T) {
	const long = 10 * downAfter
	for name, scenario := range map[string]func(t *testing.T, g group, a, b, c *node){
		"a leader names its successor, also until it hears from it": func(t *testing.T, g group, _, b, c *node) {
			g.cut(c, 0)
			g.run(downAfter - takeOverAfter)
			g.names(t, c, b, long)
			c.serves = Data
			g.names(t, c, b, 2)
			c.isolated, c.serves = false, Locks|Data
			g.names(t, c, b, long)
			g.keeps(t, b)
		},
		"a standby keeps naming the leader": func(t *testing.T, g group, a, _, c *node) {
			g.cut(a, 0)
			g.names(t, a, c, long)
			a.isolated = false
			g.names(t, a, c, long)
		},
		"a wrong guess ends soon after a master returns": func(t *testing.T, g group, a, b, c *node) {
			a.stalled, b.stalled = true, true
			g.cut(c, 0)
			g.run(long)
			c.isolated = false
			g.run(downAfter)
			g.names(t, c, c, long)
		},
		"a leader that reaches one master keeps its clients": func(t *testing.T, g group, a, b, c *node) {
			a.stalled, b.stalled, c.serves = true, true, 0
			g.names(t, c, c, long)
		},
		"a leader with a working data backend keeps its clients": func(t *testing.T, g group, _, _, c *node) {
			g.cut(c, Data)
			g.names(t, c, c, long)
		},
		"the last proxy keeps its clients": func(t *testing.T, g group, a, b, c *node) {
			a.stalled, b.stalled = true, true
			g.run(downAfter)
			g.cut(c, 0)
			g.names(t, c, c, long)
		},
		"a leader whose peers had no quorum keeps its clients": func(t *testing.T, g group, a, b, c *node) {
			a.serves, b.serves, c.serves = 0, 0, 0
			g.run(1)
			g.cut(c, 0)
			g.names(t, c, c, long)
		},
		"a standby that keeps its quorum without heartbeats replaces a dead leader": func(t *testing.T, g group, a, _, _ *node) {
			a.isolated = true
			g.run(quorumLossAfter + downAfter)
			g.names(t, a, a, long)
		},
		"a peer is unconfirmed from a loss until its next heartbeat": func(t *testing.T, g group, a, b, c *node) {
			a.stalled, c.serves = true, Data
			g.run(2)
			for _, p := range c.view().Peers {
				if want := p.ID == a.self.ID; p.Unconfirmed != want {
					t.Errorf("%s: got %t, want %t", p.ID, p.Unconfirmed, want)
				}
			}
		},
	} {
		t.Run(name, onThreeProxies(scenario))
	}
}

// The idle clients of a standby have not been sent elsewhere, and may release after the outage.
func TestStandbyWithoutAQuorumIsNotDemotedAsIsolated(t *testing.T) {
	var calls, isolations int
	m := New(Config{SentinelAddr: "standby:1", Demoted: func(isolated bool) {
		if calls++; isolated {
			isolations++
		}
	}})
	leader := Heartbeat{ID: "leader", Sentinel: "leader:1"}
	leader.Epoch, leader.Serves = 1, Locks
	m.election.hear(leader)
	for range takeOverAfter {
		m.election.tick(0)
		m.checkDemotion()
	}
	if calls != 1 || isolations != 0 {
		t.Errorf("got %d demotions, %d as isolated; want 1 and 0", calls, isolations)
	}
}
