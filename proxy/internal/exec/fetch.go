package exec

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/locktrace"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/redlock/keyspace"
)

// A job that lacks a large value has had no effect. It joins its connection's queue of fetches, takes
// room in the budget, and starts again. These rules are the same for both engines; fetch_restart.go
// starts their operations.

// groupSize is how many bytes of values a task may always hold, so that the largest group stays usable.
const groupSize = 66 << 20

// valueCopies is how often a value is in memory: as an outcome, as the reply, and as output.
const valueCopies = 3

var (
	errOversize = fault.New(fault.Limit, "ERR redlock-proxy: the command's values exceed a third of --maxmemory-clients; nothing was changed")
	errLeft     = errors.New("the client has left while the command waited for a large value")
)

// mayHold reports whether the job may have so many bytes of values in memory.
func (j *job) mayHold(size int) bool { return j.replyRoom == nil || size <= j.replyRoom()/valueCopies }

// takeRoom waits for the budget. It returns nil if the job must not start again, because its client
// has left during a wait. overwrites says that the job may replace a value.
func (j *job) takeRoom(f *pipeline.Fetch, size int, overwrites bool) (free func()) {
	if free = j.engine.downloads.Try(size); free == nil {
		free = j.engine.downloads.Wait(j.conn.pipe.Context(), size)
		f.Waited = true
	}
	if free != nil && f.Waited && j.isStale(overwrites) {
		free()
		return nil
	}
	return free
}

// isStale reports whether the job's client has left, and may have released the lock that it asked
// for, or have written the key again.
func (j *job) isStale(overwrites bool) bool {
	overdue := overwrites && time.Since(j.read) > j.engine.Times.Outbid()
	return j.conn.pipe.State().Gone && (overdue || j.isAcquire())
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
	j.engine.runOutside(&j.cmd, keys, 2)
	return slices.ContainsFunc(written, func(key []byte) bool {
		ttl, _ := keys.Lifetime(key)
		value, _ := keys.Lock(key)
		_, isNumber := keyspace.ParseInt(value.Token)
		return ttl != 0 && !isNumber
	})
}
