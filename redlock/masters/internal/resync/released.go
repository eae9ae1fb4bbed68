package resync

import (
	"context"
	"redlock-proxy/redlock/masters/internal/replica"
	"slices"
	"sync"
	"time"
)

// A release can reach the master before the resync's copy of the lock does, and a slower source
// only afterwards. The copy would then outlive the lock, and the next resync would spread it to
// a majority. So copied locks are read again, once such a release has had time to arrive.

const (
	// releaseLagShare is the fraction of a round's longest duration that a release gets for that.
	releaseLagShare = 4
	// maxUnchecked bounds the bytes of the chunks that wait. Beyond it, the workers wait too.
	maxUnchecked = 8 << 20
	// lockOverhead is about the memory of a lock beyond its key and value.
	lockOverhead = 200
)

// copiedLocks is a chunk of locks that the master has received.
type copiedLocks struct {
	locks  []replica.Merged
	source int           // the one to read first
	due    time.Duration // Clock time
}

func (c *copiedLocks) size() (bytes int) {
	for i := range c.locks {
		bytes += len(c.locks[i].Key) + len(c.locks[i].Value) + lockOverhead
	}
	return bytes
}

// uncheckedLocks is a FIFO queue of chunks. It is safe for concurrent use.
type uncheckedLocks struct {
	mu     sync.Mutex
	chunks []copiedLocks
	bytes  int
}

func (q *uncheckedLocks) add(c copiedLocks) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(c.locks) > 0 {
		q.chunks, q.bytes = append(q.chunks, c), q.bytes+c.size()
	}
}

// next removes the oldest chunk if it is due, or if the queue holds more than limit bytes.
func (q *uncheckedLocks) next(now time.Duration, limit int) (c copiedLocks, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if ok = q.bytes > limit || len(q.chunks) > 0 && q.chunks[0].due <= now; ok {
		c = q.chunks[0]
		q.chunks, q.bytes = slices.Delete(q.chunks, 0, 1), q.bytes-c.size()
	}
	return c, ok
}

// dropReleased removes the copied locks that no source holds any more. It checks the chunks that
// are due, and waits for others until at most limit bytes are left.
func (x *resyncer) dropReleased(ctx context.Context, limit int) error {
	for {
		now := x.Clock.Now()
		c, ok := x.unchecked.next(now, limit)
		if !ok {
			return nil
		}
		if err := x.Tasks.Sleep(ctx, max(c.due-now, 0)); err != nil {
			return err
		}
		if err := x.dropReleasedAmong(ctx, c); err != nil {
			return err
		}
	}
}

func (x *resyncer) dropReleasedAmong(ctx context.Context, c copiedLocks) error {
	locks, err := x.scanners[c.source].Changed(c.locks)
	if err != nil {
		return replica.Blame(x.Sources[c.source], err)
	}
	if locks, err = x.orphans(c.source, locks); err != nil || len(locks) == 0 {
		return err
	}
	return x.To.IO().DropLocks(ctx, locks)
}
