package masters

import (
	"context"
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
	// maxUnchecked bounds the chunks that wait in memory. Beyond it, the workers wait.
	maxUnchecked = 2 * resyncWorkers
)

// copiedLocks is a chunk of locks that the master has received.
type copiedLocks struct {
	locks  []found
	source int           // the one to read first
	due    time.Duration // Clock time
}

// uncheckedLocks is a FIFO queue of chunks. It is safe for concurrent use.
type uncheckedLocks struct {
	mu     sync.Mutex
	chunks []copiedLocks
}

func (q *uncheckedLocks) add(c copiedLocks) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(c.locks) > 0 {
		q.chunks = append(q.chunks, c)
	}
}

// next removes the oldest chunk if it is due, or if there are more than limit.
func (q *uncheckedLocks) next(now time.Duration, limit int) (c copiedLocks, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if ok = len(q.chunks) > limit || len(q.chunks) > 0 && q.chunks[0].due <= now; ok {
		c = q.chunks[0]
		q.chunks = slices.Delete(q.chunks, 0, 1)
	}
	return c, ok
}

// dropReleased removes the copied locks that no source holds any more. It checks the chunks that
// are due, and waits for others until at most limit are left.
func (x *resyncer) dropReleased(ctx context.Context, limit int) error {
	for {
		now := x.s.clock.Now()
		c, ok := x.unchecked.next(now, limit)
		if !ok {
			return nil
		}
		if err := x.s.tasks.sleep(ctx, max(c.due-now, 0)); err != nil {
			return err
		}
		if err := x.dropReleasedAmong(ctx, c); err != nil {
			return err
		}
	}
}

func (x *resyncer) dropReleasedAmong(ctx context.Context, c copiedLocks) error {
	locks, err := x.scanners[c.source].changed(c.locks)
	if err != nil {
		return x.sources[c.source].blame(err)
	}
	if locks, err = x.orphans(c.source, locks); err != nil || len(locks) == 0 {
		return err
	}
	return x.to.io().dropLocks(ctx, locks)
}
