package exec

import (
	"bytes"
	"errors"
	"sync"

	"redlock-proxy/internal/admission"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keystore"
	"redlock-proxy/redlock/register"
)

// fetchWithheld repeats the swaps that lacked a large value, and reports whether the job goes on.
func (j *job) fetchWithheld() bool {
	size := 0
	for i := range j.outs {
		if size += j.outs[i].Withheld; errors.Is(j.outs[i].Err, errOversize) {
			j.slot.Fail(errOversize)
			return true
		}
	}
	if size == 0 {
		return false
	}
	switch fetch := j.fetchOf(size); {
	case j.slot.Role != pipeline.Other:
		j.outs[0].Interrupted = true // it has had no effect, so an earlier job may rewind it
		return j.slot.Repeat(0, fetch, j.voted)
	case j.slot.HoldLater():
		return false // a later command may have changed the key
	default:
		fetch()
	}
	return true
}

// fetchOf returns the function that queues the job's swaps.
func (j *job) fetchOf(size int) func() {
	restart := j.restartSwap
	if len(j.ops) > 1 {
		restart = j.restartEachSwap
	} else if j.mayPrefetch(size) {
		restart = j.restartAfterPrefetch
	}
	return func() { j.slot.Fetch(size, func(f *pipeline.Fetch) { restart(f, size) }) }
}

func (j *job) restartSwap(f *pipeline.Fetch, size int) {
	if j.conn.pipe.State().Dead {
		return
	}
	if free := j.takeRoom(f, size); free != nil {
		j.fetched = free
		j.repeatSwap()
	} else if !j.conn.pipe.State().Dead {
		j.voted()
	}
}

// repeatSwap starts the job's only swap again, with a new timeout.
func (j *job) repeatSwap() {
	swap := j.ops[0].Swap
	j.repeatBy = 0
	j.resetDeadline()
	j.run(j.state, &swap)
}

// restartEachSwap replaces the outcomes of independent keys, which are only read or deleted. Large values
// need a reservation of memory. The others are no reason to refuse a command, so their commands take turns.
func (j *job) restartEachSwap(f *pipeline.Fetch, size int) {
	large := j.largeWithheld()
	if small := size - large; small > 0 {
		free := j.engine.collecting.Wait(j.conn.pipe.Context(), small)
		if free == nil {
			return
		}
		defer free()
	}
	var reserved int64
	if j.ops[0].Swap.Shows && large > 0 {
		if !j.mayHold(large) {
			j.slot.Fail(errOversize)
			return
		}
		reserved = valueCopies * int64(large)
	}
	j.restart(func() {
		j.engine.fetching.Add(reserved)
		j.fetchEach(f, j.ops)
		j.engine.fetching.Add(-reserved) // first, because the job's own reply needs that room
		j.finishOne()
	})
}

// largeWithheld returns the bytes of the withheld values that are large by themselves.
func (j *job) largeWithheld() (size int) {
	for i := range j.outs {
		if n := j.outs[i].Withheld; n > admission.LargeValue {
			size += n
		}
	}
	return size
}

// Fetching returns the bytes that are reserved for all copies of the large values that are being fetched.
func (e *Engine) Fetching() int { return int(e.fetching.Load()) }

// fetchEach repeats the swaps that lacked a value, and waits for their outcomes. It uses separate
// operations, because a finished one keeps every master's copy of the value.
func (j *job) fetchEach(f *pipeline.Fetch, ops []redlock.Op) {
	shows := ops[0].Swap.Shows
	var arrived sync.WaitGroup
	defer arrived.Wait()
	for i := range ops {
		op := &ops[i]
		if op.Outcome.Withheld == 0 {
			continue
		}
		free := j.takeRoom(f, op.Outcome.Withheld)
		if free == nil {
			return
		}
		arrived.Add(1)
		again := &redlock.Op{Swap: op.Swap, Unified: op.Unified, Bulk: op.Bulk, Origin: op.Origin, Arrived: op.Arrived, Unread: op.Unread}
		again.Done = func(whole *redlock.Op) {
			defer arrived.Done()
			j.q.Settle(whole)
			if op.Outcome = whole.Outcome; !shows { // WATCH must still see that it is large
				value := op.Outcome.State.Value
				op.Outcome.State.Value = bytes.Clone(value[:min(len(value), maxWatchedSize+1)])
			}
			free()
		}
		j.q.Start(again, 0)
	}
}

// maxValue returns the size above which the masters withhold the value of each of the job's keys, or 0
// for the usual one.
func (j *job) maxValue() int32 {
	if j.watch != nil { // it has few keys, and needs their values although it does not show them
		return 0
	}
	return admission.DefaultSizes().MaxValue(len(j.ops) * j.ops[0].Swap.Keys())
}

// maxSize returns how many bytes of large values each of the job's tasks may use without waiting.
func (j *job) maxSize() int {
	if j.state == renewing { // its reply is not due before its lease ends
		return 0
	}
	return admission.DefaultSizes().Share(len(j.ops))
}

// do runs a task with a MaxSize, and then calls free. A task that exceeds its size starts again.
func (j *job) do(t *keystore.Task, free func(), done func(keystore.Result, error)) {
	j.origin.do(j.cmd.DB, t, func(r keystore.Result, err error) {
		free() // before the reply, or the client's next command would have to wait
		size, oversize := errors.AsType[register.OversizeError](err)
		if !oversize {
			done(r, err)
			return
		}
		paced := max(int(size), pipeline.PacedFetch) // the task may be one of many
		j.slot.Fetch(paced, func(f *pipeline.Fetch) { j.restartTask(f, int(size), t, done) })
	})
}

func (j *job) restartTask(f *pipeline.Fetch, size int, t *keystore.Task, done func(keystore.Result, error)) {
	if !j.admitTask(size) {
		done(keystore.Result{}, errOversize)
	} else if free := j.takeRoom(f, size); free == nil {
		done(keystore.Result{}, errLeft)
	} else {
		t.MaxSize, t.MaxValue = size+register.Huge, 0
		j.do(t, free, done)
	}
}

// isFetching reports whether a task has started again because of its size. The budgets then limit its rounds.
func isFetching(t *keystore.Task) bool { return t.MaxSize > register.Huge }

// admitTask counts a task's values towards the job's limit, and reports whether they fit.
func (j *job) admitTask(size int) bool {
	switch {
	case j.mayRunApart():
		return size <= groupSize/2 || j.state != proposing
	case len(j.ops) > 1: // an MGET that runs key by key
		j.shown += size
		size = j.shown
	}
	return size <= groupSize || j.mayHold(size)
}

// mayRunApart reports whether the command has independent keys, and does not return their values.
func (j *job) mayRunApart() bool { return len(j.cmd.Swaps) > 1 && j.cmd.Name() != "mget" }

// runApart runs a command key by key that has proved too large for a transaction.
func (j *job) runApart() {
	n := len(j.cmd.Swaps)
	j.state = voting
	j.group = nil
	j.stored = nil
	j.unsent = true
	j.ops, j.outs = make([]redlock.Op, n), make([]redlock.Outcome, n)
	for i, swap := range j.cmd.Swaps {
		j.ops[i].Swap, j.outs[i].Handover = swap, new(redlock.Handover)
	}
	j.runEachInRegister()
}
