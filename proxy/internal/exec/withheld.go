package exec

import (
	"bytes"
	"errors"
	"sync"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/redlock"
)

var errFetchedReply = fault.New(fault.Limit, "ERR redlock-proxy: the reply exceeds a third of --maxmemory-clients; ask for fewer values at a time")

// fetchWithheld repeats the operations that lacked a large value, and reports whether the job goes on.
// Each connection has one job waiting for the budget, so the connections take turns.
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
	switch fetch := func() { j.conn.fetches.run(func() { j.fetch(size) }) }; {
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

// fetch waits until the client has read its earlier replies, and then starts the operations.
func (j *job) fetch(size int) {
	if size >= largeValue {
		j.conn.pipe.AwaitOutput()
	}
	if len(j.ops) > 1 {
		j.fetchEach(size)
		return
	}
	switch swap, free := j.ops[0].Swap, j.engine.downloads.Wait(j.conn.reservation.alive, size); {
	case free == nil:
	case j.mayAcquire(&swap) && j.conn.pipe.State().Gone: // its client may have released the lock since
		free()
		j.voted()
	default:
		j.fetched, j.repeatBy = free, 0
		j.resetDeadline()
		j.run(j.state, &swap)
	}
}

// fetchEach replaces the outcomes of independent keys, which are only read or deleted. It uses
// separate operations, because a finished one keeps every master's copy of the value.
func (j *job) fetchEach(size int) {
	e, shows := j.engine, j.ops[0].Swap.Shows
	if memory := 3 * int64(size); shows { // as outcomes, as the reply, and as output
		if j.replyRoom != nil && int(memory) > j.replyRoom() {
			j.slot.Fail(errFetchedReply)
			return
		}
		e.building.Add(memory)
		defer e.building.Add(-memory)
	}
	var arrived sync.WaitGroup
	defer arrived.Wait()
	j.restart(func() {
		defer j.finishOne()
		for i := range j.ops {
			if op := &j.ops[i]; op.Outcome.Withheld > 0 {
				free := e.downloads.Wait(j.conn.reservation.alive, op.Outcome.Withheld)
				if free == nil {
					return
				}
				j.pending.Add(1)
				arrived.Add(1)
				j.q.Start(&redlock.Op{Swap: op.Swap, Unified: op.Unified, Bulk: op.Bulk, Done: func(whole *redlock.Op) {
					defer arrived.Done()
					j.q.Settle(whole)
					if op.Outcome = whole.Outcome; !shows { // WATCH must still see that it is large
						value := op.Outcome.State.Value
						op.Outcome.State.Value = bytes.Clone(value[:min(len(value), maxWatchedSize+1)])
					}
					free()
					j.finishOne()
				}}, 0)
			}
		}
	})
}
