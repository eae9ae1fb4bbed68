package masters

import "redlock-proxy/redlock"

// applySeveral is apply for a table of several keys. They are not bound to an end:
// undos are of one key each.
func (s *store) applySeveral(now int64, c *redlock.Call) verdict {
	table := c.Table
	n := table.Keys()
	entries, states := make([]entry, n), make([]redlock.State, n)
	for k := range n {
		if e, exists := s.find(now, table.Part(k).Key); exists {
			entries[k], states[k] = e, redlock.State{Kind: e.kind, Value: e.value, TTL: e.remaining(now), ID: e.id}
		}
	}
	which := table.CaseOf(&states[0], states[1:])
	v := verdict{before: states[0], mine: which == redlock.CaseMine, and: states[1:]}
	for k := range n {
		p := table.Part(k)
		l := p.Leaf(which)
		renews := which == redlock.CaseMine && p.TTLAtMost == 0 && l.Renews(p.Token, p.HasToken)
		if s.change(now, c, p.Key, l, entries[k], states[k].Kind != redlock.Absent, renews) {
			v.applied = true
		}
	}
	return v
}
