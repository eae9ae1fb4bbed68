package exec

import (
	"errors"
	"time"

	"redlock-proxy/internal/fault"
	"redlock-proxy/internal/keystore"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register"
)

// atomicSize is how many bytes of large values a task may always hold: two of the largest.
const atomicSize = 33 << 20

var (
	errOversize = fault.New(fault.Limit, "ERR redlock-proxy: the command's values exceed a quarter of --maxmemory-clients; nothing was changed")
	errLeft     = errors.New("the client has left while the command waited for a large value; nothing was changed")
)

// maxSize returns how many bytes of large values each of the job's tasks may use without waiting.
func (j *job) maxSize() int {
	if j.state == renewing { // its reply is not due before its lease ends
		return 0
	}
	return max(register.Huge/max(len(j.ops), 1), 2*redlock.LargeValue)
}

// do is [origin.do] for a task with a MaxSize. One that exceeds it starts again once its client has
// read all earlier replies. Each connection has one task waiting for the budget.
func (j *job) do(db int, t *keystore.Task, done func(keystore.Result, error)) {
	j.origin.do(db, t, func(r keystore.Result, err error) {
		size, oversize := errors.AsType[register.OversizeError](err)
		if !oversize {
			done(r, err)
			return
		}
		go func() {
			j.slot.AwaitTurn()
			j.conn.fetches.run(func() { j.redo(t, int(size), done) })
		}()
	})
}

// redo starts a task again that needs size bytes, and keeps that part of the budget until it is done.
func (j *job) redo(t *keystore.Task, size int, done func(keystore.Result, error)) {
	if !j.mayHold(size) {
		done(keystore.Result{}, errOversize)
		return
	}
	free := j.engine.downloads.Wait(j.conn.reservation.alive, size)
	finish := func(r keystore.Result, err error) {
		if done(r, err); free != nil {
			free()
		}
	}
	if free == nil || j.conn.pipe.State().Gone && time.Since(j.read) > j.engine.Times.Outbid() {
		finish(keystore.Result{}, errLeft) // its client may have moved on
		return
	}
	t.MaxSize = size + register.Huge
	j.do(j.cmd.DB, t, finish)
}

// mayHold reports whether the job may have so many bytes of values in memory.
func (j *job) mayHold(size int) bool {
	switch {
	case j.mayRunApart():
		return size <= atomicSize || j.state != proposing
	case len(j.ops) > 1: // an MGET that runs key by key
		j.shown += size
		size = j.shown
	}
	return size <= atomicSize || j.replyRoom == nil || size <= j.replyRoom()/4 // as snapshots, as keys, and twice as the reply
}

// mayRunApart reports whether the command has independent keys, and does not return their values.
func (j *job) mayRunApart() bool { return len(j.cmd.Swaps) > 1 && j.cmd.Name() != "mget" }

// runApart runs a command key by key that has proved too large for a transaction.
func (j *job) runApart() {
	n := len(j.cmd.Swaps)
	j.state, j.group, j.stored, j.unsent = voting, nil, nil, true
	j.ops, j.outs = make([]redlock.Op, n), make([]redlock.Outcome, n)
	for i, swap := range j.cmd.Swaps {
		j.ops[i].Swap, j.outs[i].Handover = swap, new(redlock.Handover)
	}
	j.runEachInRegister()
}
