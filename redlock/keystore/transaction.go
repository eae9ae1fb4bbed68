package keystore

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/register"
)

// transaction runs a batch of tasks on several groups, with two-phase locking and the commit
// protocol of Percolator:
//
//  1. Store an intent in the primary, then in the other groups. Groups that are only read get
//     one too, or two scripts could each find the other's key absent and take their own.
//  2. Run the tasks on the keys that the intents returned.
//  3. Store a commit record in the primary, if its intent is still there.
//  4. Replace each intent with its writes, reply, and delete the record.
//
// A transaction waits for a group only while it holds none with a larger name, so there is no
// deadlock. One goroutine owns it at a time.
type transaction struct {
	s       *Store
	id      uint64
	tasks   []*Task
	wanted  keyMap
	claimed []string // its groups in the scheduler; the first is the primary
	held    snapshots
	began   time.Duration // when it last asked for the primary
}

func (x *transaction) primary() string { return x.claimed[0] }

// acquire reserves the wanted keys, and then runs the tasks.
func (x *transaction) acquire() {
	groups := x.held.incomplete(x.wanted)
	switch {
	case len(groups) == 0:
		x.run()
		return
	case x.s.overdue(x.tasks[0]):
		x.abort(errAborted)
		return
	case x.held[x.primary()] == nil:
		groups, x.began = x.claimed[:1], x.s.now()
	}
	replies, errs := make([]any, len(groups)), make([]error, len(groups))
	x.s.each(len(groups), func(i int, next func()) {
		in, again := intent{ID: x.id, Primary: []byte(x.primary()), Keys: x.wanted.keys(groups[i])}, x.held[groups[i]] != nil
		op := &register.Op{Group: []byte(groups[i]), Keys: in.Keys, MaxValue: x.maxValue(len(groups))}
		x.s.submit(op, func(g *group) register.Result { return g.reserve(in, again) }, func(r register.Result, err error) {
			replies[i], errs[i] = r.Reply, err
			next()
		})
	}, func() { x.reserved(groups, replies, cmp.Or(errs...)) })
}

// maxValue returns the [register.Op.MaxValue] of steps that reserve so many groups at once. Waits for the
// budget can outlast the intents' lease, so a proxy that needs one of the groups could abort every attempt.
// Only the first therefore waits.
func (x *transaction) maxValue(groups int) int32 {
	if x.tasks[0].repeats {
		return 0
	}
	return x.s.maxValue(groups)
}

// resume continues to acquire. Tasks that have arrived meanwhile share the remaining rounds.
func (x *transaction) resume() {
	if len(x.held) < len(x.wanted) {
		x.s.fill(x)
	}
	x.acquire()
}

func (x *transaction) reserved(groups []string, replies []any, err error) {
	first := -1
	for i, group := range groups {
		if _, blocked := replies[i].(*intent); !blocked {
			x.held[group], _ = replies[i].(*snapshot) // nil after an error: it may have an intent
		} else if first < 0 {
			first = i
		}
	}
	switch {
	case err != nil && slices.ContainsFunc(x.tasks, func(t *Task) bool { return t.unit != nil }):
		x.dissolve()
	case err != nil:
		x.abort(err)
	case first < 0:
		x.resume()
	case groups[first] < x.primary():
		x.abort(errAborted) // the next attempt begins with that group
	default:
		x.waitFor(groups[first], replies[first].(*intent))
	}
}

// waitFor releases the groups after one that is reserved, and continues when that is free.
func (x *transaction) waitFor(group string, other *intent) {
	for _, t := range x.tasks {
		t.repeats = true
	}
	later := slices.DeleteFunc(x.patches(nil), func(p patch) bool { return string(p.Group) < group })
	x.s.release(x.id, later, func(_ []register.Result, err error) {
		if err != nil {
			x.abort(err)
			return
		}
		for _, p := range later {
			delete(x.held, string(p.Group))
		}
		x.s.await(group, other, x.resume)
	})
}

// patches returns a patch for each held group, in order.
func (x *transaction) patches(writes map[string]patch) (all []patch) {
	for _, group := range slices.Sorted(maps.Keys(x.held)) {
		p := writes[group]
		p.Group = []byte(group)
		all = append(all, p)
	}
	return all
}

// run executes the tasks, and commits what they wrote.
func (x *transaction) run() {
	w, runs := x.execute(x.tasks)
	for i, r := range runs {
		if len(r.missing) > 0 {
			x.tasks[i].wanted = used(r.Accessed)
			x.wanted.add(r.missing...)
		}
	}
	switch writes := w.patches(runs...); {
	case len(x.wanted) > 2*MaxGroups, slices.ContainsFunc(x.tasks, func(t *Task) bool { return len(t.wanted) > MaxGroups }):
		x.abort(errAborted) // the scheduler forms smaller batches, or refuses the task
	case len(x.held.incomplete(x.wanted)) > 0:
		x.acquire()
	case len(writes) == 0:
		x.confirm(runs)
	default:
		x.commit(runs, commit{x.id, x.patches(writes)})
	}
}

// execute runs tasks up to the first that cannot share the keys, as [Store.runSteps] does.
// A follower that is left out gets a void run.
func (x *transaction) execute(tasks []*Task) (w *workspace, runs []*run) {
	w = x.s.load(x.held)
	var p prefix
	for i, t := range tasks {
		if t.leader == nil {
			p = prefix{end: x.s.now() + x.s.times.Step()}
		} else if !p.admits(w, t) {
			if p.last != nil && x.held.sizeWithout(nil) > maxWaste {
				x.s.suspendUnits()
			}
			runs, p.last = append(runs, &run{err: errAborted}), nil
			continue
		}
		p.last = w.run(t)
		switch runs = append(runs, p.last); {
		case w.keys.Next():
		case i > 0:
			return x.execute(tasks[:i])
		default:
			return w, runs
		}
	}
	return w, runs
}

// confirm ends a transaction without writes. Its reads were consistent if it still had every intent.
func (x *transaction) confirm(runs []*run) {
	x.s.release(x.id, x.patches(nil), func(results []register.Result, err error) {
		if err == nil && slices.ContainsFunc(results, func(r register.Result) bool { return r.Reply == nil }) {
			err = errAborted
		}
		x.end(runs, results, err)
	})
}

func (x *transaction) commit(runs []*run, c commit) {
	primary, sent := []byte(x.primary()), x.s.now()
	x.s.submit(&register.Op{Group: primary}, func(g *group) register.Result { return g.commit(c) }, func(_ register.Result, err error) {
		switch {
		case errors.Is(err, errAborted):
			x.abort(err)
		case err != nil: // it may have committed, so only the primary can decide about the intents
			x.end(nil, nil, err)
		default:
			for i, r := range runs {
				if r.err == nil {
					x.tasks[i].recordLateRenewals(r.Accessed)
				}
			}
			x.s.complete(primary, c, func(results []register.Result, _ error) {
				for i, p := range c.Patches {
					dependOnPatch(runs, p, results[i], sent)
				}
				x.end(runs, results, nil)
			})
		}
	})
}

// dependOnPatch ties the replies of a group's writers to the TTLs that its patch set. If this proxy did not apply it,
// they began at some time after the commit was sent, and are set again.
func dependOnPatch(runs []*run, p patch, result register.Result, sent time.Duration) {
	if _, applied := result.Reply.(*intent); !applied {
		result = register.Result{Write: p.ttl != 0, TTL: p.ttl, Until: sent, Overtaken: true}
	}
	for _, r := range runs {
		if slices.ContainsFunc(r.Accessed, func(a Access) bool { return a.Written && bytes.Equal(keyspace.Group(a.Key), p.Group) }) {
			r.dependOn(p.Group, result)
		}
	}
}

// abort ends a transaction that has not committed. After errAborted its tasks run again.
func (x *transaction) abort(err error) {
	if errors.Is(err, errAborted) {
		x.s.release(x.id, x.patches(nil), func(results []register.Result, _ error) { x.end(nil, results, err) })
		return
	}
	x.s.release(x.id, x.patches(nil), func([]register.Result, error) {})
	x.end(nil, nil, err)
}

// end answers the tasks that ran, and returns the others to the scheduler. If another proxy
// is waiting, this one leaves it the groups for as long as it had them.
func (x *transaction) end(runs []*run, released []register.Result, err error) {
	var again []*Task
	for i, t := range x.tasks { // followers are answered before their leaders
		switch {
		case t.leader == nil, errors.Is(err, errAborted):
		case err != nil:
			t.Done(Result{}, err)
		case i < len(runs) && runs[i].err == nil:
			t.Done(runs[i].Result, nil)
		}
	}
	for i, t := range x.tasks {
		switch {
		case t.leader != nil:
		case errors.Is(err, errAborted), err == nil && i >= len(runs):
			t.repeats = true
			again = append(again, t)
		case err != nil:
			t.Done(Result{}, err)
		case runs[i].err != nil:
			x.s.fail(t, runs[i].err)
		default:
			t.Done(runs[i].Result, nil)
		}
	}
	var pause time.Duration
	for _, r := range released {
		if in, ok := r.Reply.(*intent); ok && in.Wanted {
			pause = min(x.s.now()-x.began, x.s.times.Yield(x.s.writes.Get()))
		}
	}
	x.s.r.Clock.AfterFunc(pause, func() { x.s.finished(x, again) })
}
