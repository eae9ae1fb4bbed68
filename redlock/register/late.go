package register

import (
	"slices"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register/acceptor"
)

// This file decides whether the TTLs of a write are too old for its reply, and restarts them.

// found ends with an attempt that took effect without being acknowledged.
func (t *turn) found(rd *round, a *attempt, st *state) func() {
	switch timely := !t.late(a) || t.callerRenews(a); {
	case timely && st.chosen:
		t.r.leaveUnsettled()
		return t.end(a, nil)
	case timely:
		return t.propose(rd, a, st)
	}
	now := t.r.Clock.Now()
	began := now
	if len(st.changes) == 0 || st.changes[0] != a.ballot { // a later change has kept only what was left of its TTLs
		began = a.began + now - st.birth
	}
	restart := *a // a copy, because the restart counts only if it is accepted
	restart.results = slices.Clone(a.results)
	restart.began = began
	restart.restarted = true
	if t.late(&restart) {
		return t.overtaken(rd, &restart, st, now-a.began)
	}
	t.r.Stats.Late.Add(1)
	st.birth, st.inheritance = now, acceptor.Carry{}
	for i := range restart.results {
		t.limit(&restart.results[i], began)
	}
	return t.propose(rd, &restart, st)
}

// overtaken ends with an attempt whose TTLs ran down before a later change. Only its caller
// knows their keys, and can set them again.
func (t *turn) overtaken(rd *round, a *attempt, st *state, took time.Duration) func() {
	if slices.ContainsFunc(t.ops, func(op *Op) bool { return op.RunBatch == nil }) {
		e := t.noQuorum()
		e.TooSlow = took
		return t.end(nil, e)
	}
	for i := range a.results {
		a.results[i].Overtaken = true
	}
	a.validity = always
	return t.found(rd, a, st)
}

// limit says until when a result may be handed out whose TTLs began at a time.
func (t *turn) limit(r *Result, began time.Duration) {
	r.began = began
	if r.Until = t.r.validity(r); r.Until != always {
		r.Until += began
	}
}

// validity is how long after its TTLs began a result may be handed out.
func (r *Register) validity(result *Result) time.Duration {
	if !result.Write || redlock.IsForever(result.TTL) {
		return always
	}
	return r.quorum.Slack(result.TTL) + time.Duration(result.Allowance)*time.Millisecond
}

// late reports whether an attempt has given TTLs that are too old to be handed out.
func (t *turn) late(a *attempt) bool {
	return !t.r.Off.Begun && t.r.Clock.Now()-a.began > a.validity
}

// callerRenews reports whether the TTLs of a late attempt last until its callers have set them
// again. That takes one round with the kept promise, whereas a restart contends for the group again.
func (t *turn) callerRenews(a *attempt) bool {
	needed := t.r.times.RegisterOp()
	if a.value != nil && a.value.inheritance.Most > 0 { // a restart would also stop the group's other TTLs
		needed = min(needed, 2*(t.r.Clock.Now()-a.began))
	}
	short := func(r Result) bool { return r.Write && r.TTL <= needed.Milliseconds() }
	return !slices.ContainsFunc(a.results, short) && !slices.ContainsFunc(t.ops, func(op *Op) bool { return op.RunBatch == nil })
}
