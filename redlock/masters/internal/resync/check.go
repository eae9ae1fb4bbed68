package resync

import (
	"cmp"
	"context"
	"redlock-proxy/redlock/masters/internal/replica"
	"slices"
	"strings"
	"sync"
	"time"
)

// Commands reach the target and the sources at different times. A release can reach the target
// before the resync's copy of the lock does, and a source only afterwards. An acquire can reach
// the target before any source. So a lock is removed only after a delay that lets both arrive.

const (
	// maxUnchecked bounds the bytes of the chunks that wait. Beyond it, the workers wait too.
	maxUnchecked = 8 << 20
	// lockOverhead is about the memory of a lock beyond its key and value.
	lockOverhead = 200
)

// pendingCheck is a chunk of locks on the target that will be compared with the sources.
type pendingCheck struct {
	locks  []replica.Merged
	source int           // the one to read first
	due    time.Duration // Clock time
	last   bool          // Redlock libraries have had their time
}

func (c *pendingCheck) size() (bytes int) {
	for i := range c.locks {
		bytes += len(c.locks[i].Key) + len(c.locks[i].Value) + lockOverhead
	}
	return bytes
}

// checkQueue holds chunks in the order in which they are due. It is safe for concurrent use.
type checkQueue struct {
	mu     sync.Mutex
	chunks []pendingCheck
	bytes  int
}

func (q *checkQueue) add(c pendingCheck) {
	if len(c.locks) == 0 {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	i, _ := slices.BinarySearchFunc(q.chunks, c.due, func(c pendingCheck, due time.Duration) int { return cmp.Compare(c.due, due) })
	q.chunks, q.bytes = slices.Insert(q.chunks, i, c), q.bytes+c.size()
}

// next removes the first chunk if it is due, or if the queue holds more than limit bytes.
func (q *checkQueue) next(now time.Duration, limit int) (c pendingCheck, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if ok = q.bytes > limit || len(q.chunks) > 0 && q.chunks[0].due <= now; ok {
		c = q.chunks[0]
		q.chunks, q.bytes = slices.Delete(q.chunks, 0, 1), q.bytes-c.size()
	}
	return c, ok
}

// checkLater queues locks that are on the target, and runs the checks that are due.
func (x *resyncer) checkLater(ctx context.Context, q *checkQueue, source int, locks []replica.Merged) error {
	q.add(pendingCheck{locks: locks, source: source, due: x.Clock.Now() + x.Times.Straggler()})
	return x.runChecks(ctx, q, maxUnchecked)
}

// runChecks checks the chunks that are due, and waits for others until at most limit bytes are left.
func (x *resyncer) runChecks(ctx context.Context, q *checkQueue, limit int) error {
	for {
		now := x.Clock.Now()
		c, ok := q.next(now, limit)
		if !ok {
			return nil
		}
		if err := x.Tasks.Sleep(ctx, max(c.due-now, 0)); err != nil {
			return err
		}
		if err := x.check(ctx, q, c); err != nil {
			return err
		}
	}
}

// check removes the locks of a chunk that no source holds.
func (x *resyncer) check(ctx context.Context, q *checkQueue, c pendingCheck) error {
	locks, err := x.orphanedLocks(c.source, c.locks)
	if err != nil || len(locks) == 0 {
		return err
	}
	// A Redlock library counts a master that has no vote. Its copies have no grant ID.
	guard := x.guard()
	mayDefer := !c.last && !guard.Bare() && !x.Off.Library // only once, and only on a master that kept its record
	if mayDefer && slices.ContainsFunc(locks, func(f replica.Merged) bool { return f.Tag.ID == 0 }) {
		q.add(pendingCheck{locks: locks, source: c.source, due: x.Clock.Now() + x.Times.TwoRounds(), last: true})
		return nil
	}
	return x.To.IO().DropLocks(ctx, guard, locks)
}

// orphanedLocks returns the locks that no source holds, in memory of their own. It overwrites
// its argument.
func (x *resyncer) orphanedLocks(first int, locks []replica.Merged) (orphans []replica.Merged, err error) {
	if locks, err = x.scanners[first].Changed(locks); err != nil {
		return nil, replica.Blame(x.Sources[first], err)
	}
	if locks, err = x.orphans(first, locks); err != nil {
		return nil, err
	}
	for _, f := range locks {
		orphans = append(orphans, replica.Merged{Key: strings.Clone(f.Key), Value: strings.Clone(f.Value), Tag: f.Tag})
	}
	return orphans, nil
}

// orphans reduces locks or register values, in place, to those that no source holds.
func (x *resyncer) orphans(first int, keys []replica.Merged) ([]replica.Merged, error) {
	for i := 0; i < len(x.Sources) && len(keys) > 0 && !x.Off.Orphans; i++ {
		source := (first + i) % len(x.Sources)
		names, longest := make([]string, len(keys)), 0
		for k := range keys {
			names[k], longest = keys[k].Key, max(longest, len(keys[k].Value))
		}
		unread := keys
		keys = keys[:0]
		err := x.scanners[source].Copies(names, longest+1, func(batch []replica.Copy) {
			for k := range batch {
				if !x.supports(&batch[k], &unread[k]) {
					keys = append(keys, unread[k])
				}
			}
			unread = unread[len(batch):]
		})
		if err != nil {
			return nil, replica.Blame(x.Sources[source], err)
		}
	}
	if len(keys) == 0 {
		return nil, nil
	}
	return keys, replica.VouchAll(x.Sources)
}

// supports reports whether a source's copy is a reason to keep what the target holds. A source's
// placeholder may stand for the target's lock, and the target's placeholder for a source's lock.
func (x *resyncer) supports(c *replica.Copy, own *replica.Merged) bool {
	l := c.Lock()
	bothLocks := l != nil && own.Record == nil
	eitherPlaceholder := bothLocks && (l.Tag.IsPlaceholder() || own.Tag.IsPlaceholder())
	if eitherPlaceholder && !x.Off.Stands {
		return true
	}
	return own.Matches(c)
}
