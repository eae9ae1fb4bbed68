package exec

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"redlock-proxy/internal/fault"
	"redlock-proxy/internal/keystore"
	"redlock-proxy/proxy/internal/locktrace"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register"
	"redlock-proxy/resp/keyspace"
)

// groupSize is how many bytes of values a task may always hold, so that the largest group stays usable.
const groupSize = 66 << 20

var (
	errOversize = fault.New(fault.Limit, "ERR redlock-proxy: the command's values exceed a quarter of --maxmemory-clients; nothing was changed")
	errLeft     = errors.New("the client has left while the command waited for a large value")
)

// maxSize returns how many bytes of large values each of the job's tasks may use without waiting.
func (j *job) maxSize() int {
	if j.state == renewing { // its reply is not due before its lease ends
		return 0
	}
	return max(register.Huge/max(len(j.ops), 1), 2*redlock.LargeValue)
}

// do runs a task with a MaxSize, and then calls free. A task that exceeds its size starts again once its
// client has read all earlier replies. Each connection has one task waiting for the budget.
func (j *job) do(t *keystore.Task, free func(), done func(keystore.Result, error)) {
	j.origin.do(j.cmd.DB, t, func(r keystore.Result, err error) {
		defer free()
		size, oversize := errors.AsType[register.OversizeError](err)
		if !oversize {
			done(r, err)
			return
		}
		go func() {
			waited := j.slot.AwaitTurn()
			j.conn.fetches.run(func() { j.redo(t, int(size), waited, done) })
		}()
	})
}

func (j *job) redo(t *keystore.Task, size int, waited bool, done func(keystore.Result, error)) {
	if !j.mayHold(size) {
		done(keystore.Result{}, errOversize)
		return
	}
	free := j.engine.downloads.Try(size)
	if free == nil {
		free, waited = j.engine.downloads.Wait(j.conn.reservation.alive, size), true
	}
	switch {
	case free == nil:
		done(keystore.Result{}, errLeft)
	case waited && !t.ReadOnly && j.isStale():
		free()
		done(keystore.Result{}, errLeft)
	default:
		t.MaxSize = size + register.Huge
		j.do(t, free, done)
	}
}

// isStale reports whether a write that has waited must not start again. A client that has left may have
// released the lock that it asked for, or have written the key again.
func (j *job) isStale() bool {
	return j.conn.pipe.State().Gone && (time.Since(j.read) > j.engine.Times.Outbid() || j.isAcquire())
}

// isAcquire reports whether the job would take a lock that is free. In the register, that is any command
// that creates a key with a TTL in an empty database. A number does not count, because it names no owner:
// rate limiters store one, and so does the release of Redisson's read-write lock.
func (j *job) isAcquire() bool {
	if !j.cmd.NeedsKeys() {
		return len(j.ops) == 1 && j.mayAcquire(&j.ops[0].Swap)
	}
	var written [][]byte
	keys := locktrace.EmptyDatabase(func(key []byte) { written = append(written, bytes.Clone(key)) })
	j.cmd.RunOn(keys, 2)
	return slices.ContainsFunc(written, func(key []byte) bool {
		ttl, _ := keys.Lifetime(key)
		value, _ := keys.Lock(key)
		_, isNumber := keyspace.ParseInt(value.Token)
		return ttl != 0 && !isNumber
	})
}

// mayHold reports whether the job may have so many bytes of values in memory.
func (j *job) mayHold(size int) bool {
	switch {
	case j.mayRunApart():
		return size <= groupSize/2 || j.state != proposing
	case len(j.ops) > 1: // an MGET that runs key by key
		j.shown += size
		size = j.shown
	}
	return size <= groupSize || j.replyRoom == nil || size <= j.replyRoom()/4 // as snapshots, as keys, and twice as the reply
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
