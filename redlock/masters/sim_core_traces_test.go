package masters

import (
	"bytes"
	"slices"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
)

// traceModel is trace.lua: the traces of one master, by name and oldest first. A real master shares
// marks and the expiry of lasting traces within a range of IDs. The model has them for each grant,
// which is the least that the scripts guarantee.
type traceModel map[uint64][]storedTrace

// storedTrace is an entry of a log. Its times are in milliseconds of the master's clock.
type storedTrace struct {
	trace                redlock.Trace
	written, recent, end int64 // it is recent before recent, and gone from end on
	long                 bool  // it lasts in the log "long"
}

// apply runs a call at the time now. applyTable is the effect of its table on the store.
func (m traceModel) apply(now int64, c *redlock.Call, applyTable func(*redlock.Call) verdict) (verdict, redlock.Trace) {
	if c.TraceOp == redlock.Untraced {
		return applyTable(c), 0
	}
	name := codec.TraceName(c)
	if c.TraceOp == redlock.HeedTrace {
		trace := m.recent(now, name)
		if trace != 0 {
			c = &redlock.Call{Table: &redlock.Swap{Key: c.Table.Key}}
		}
		return applyTable(c), trace
	}
	v := applyTable(c)
	switch c.TraceOp {
	case redlock.GiveTrace:
		m.give(now, name, c.Tracer)
	case redlock.ConfirmTrace:
		m.leave(now, name, redlock.TraceOf(redlock.TraceWon, c.Tracer.Deleter), c.Tracer)
	default:
		return v, m.delete(now, name, c, &v)
	}
	return v, 0
}

func (m traceModel) delete(now int64, name uint64, c *redlock.Call, v *verdict) redlock.Trace {
	removed := redlock.TraceOf(redlock.TraceRemoved, c.Tracer.Deleter)
	passed := redlock.TraceOf(redlock.TracePassed, c.Tracer.Deleter)
	switch first := m.taken(now, name); {
	case !v.applied && v.sawTarget(c.Table): // a condition has kept the copy
	case v.applied && !m.isMarked(now, name):
		m.leave(now, name, removed, c.Tracer)
	case !v.applied && c.TraceOp == redlock.LeaveTrace:
		m.leave(now, name, redlock.TraceOf(redlock.TracePassed, 0), c.Tracer)
	case v.applied && (first == 0 || first == passed):
		return m.leave(now, name, removed, c.Tracer)
	case first == 0:
		return m.leave(now, name, passed, c.Tracer)
	default:
		return first
	}
	return 0
}

// sawTarget reports whether a master had the copy whose trace a delete uses. Only a table of several
// keys shows the ID of a frozen copy.
func (v *verdict) sawTarget(table *redlock.Swap) bool {
	k := table.TracedKey()
	p, seen := table.Part(k), v.before
	if k > 0 {
		seen = v.and[k-1]
	}
	if seen.Kind == redlock.WrongType {
		return seen.ID == p.ID
	}
	return seen.Kind == redlock.Text && bytes.Equal(seen.Value, p.Token) && p.ID.Matches(seen.ID)
}

func (m traceModel) give(now int64, name uint64, by *redlock.Tracer) {
	switch trace := m.taken(now, name); {
	case trace.By() != by.Deleter, trace.Kind() == redlock.TraceWon:
	case trace.Kind() == redlock.TracePassed, trace.Kind() == redlock.TraceLent:
		m.leave(now, name, redlock.TraceOf(redlock.TraceLent, by.Heir), by)
	default:
		m.leave(now, name, redlock.TraceOf(redlock.TraceGiven, by.Heir), by)
	}
}

func (m traceModel) leave(now int64, name uint64, trace redlock.Trace, by *redlock.Tracer) redlock.Trace {
	period := redlock.TracePeriod.Milliseconds()
	recent := (now/period + 2) * period
	m[name] = append(m[name], storedTrace{trace, now, recent, max(recent, now+by.Lasts.Milliseconds()), by.Lasts >= redlock.LongTrace})
	return trace
}

// recent returns the first recent trace, with or without a deleter.
func (m traceModel) recent(now int64, name uint64) redlock.Trace {
	if i := slices.IndexFunc(m[name], func(x storedTrace) bool { return now < x.recent }); i >= 0 {
		return m[name][i].trace
	}
	return 0
}

// taken returns the last trace that has a deleter. A master cannot order the entries of its two
// lasting logs, so a long trace hides a later one that is brief and no longer recent.
func (m traceModel) taken(now int64, name uint64) (brief redlock.Trace) {
	for _, x := range slices.Backward(m[name]) {
		switch {
		case now >= x.end || x.trace.By() == 0:
		case now < x.recent || x.long:
			return x.trace
		case brief == 0:
			brief = x.trace
		}
	}
	return brief
}

func (m traceModel) isMarked(now int64, name uint64) bool {
	return slices.ContainsFunc(m[name], func(x storedTrace) bool {
		return now < x.end && x.trace.Kind() == redlock.TracePassed && x.trace.By() != 0
	})
}

// rollBack forgets the traces that were written after a time.
func (m traceModel) rollBack(to int64) {
	for name, traces := range m {
		m[name] = slices.DeleteFunc(traces, func(x storedTrace) bool { return x.written > to })
	}
}
