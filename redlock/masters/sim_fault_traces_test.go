package masters

import (
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
)

// traceSkips are the rules of traces that the masters' scripts implement.
type traceSkips struct {
	mark   bool // a first try that removes a copy never searches for an earlier trace
	recent bool // a lasting trace refuses copies too
}

// applyTraced applies a call to the master's keys and traces.
func (m *simMaster) applyTraced(c *redlock.Call) (verdict, redlock.Trace) {
	skip := m.s.cfg.skip.traces
	if skip.recent && c.TraceOp == redlock.HeedTrace {
		if trace := m.traces.taken(m.wall(), codec.TraceName(c)); trace != 0 {
			return m.apply(&redlock.Call{Table: &redlock.Swap{Key: c.Table.Key}}), trace
		}
	}
	v, trace := m.traces.apply(m.wall(), c, m.apply)
	if skip.mark && c.TraceOp == redlock.LeaveTrace {
		return v, 0
	}
	return v, trace
}
