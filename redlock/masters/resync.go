package masters

import (
	"context"
	"strings"
	"time"
)

// A master that lost its locks gets them back from its peers. Each rule below
// was found necessary by a model checker; without it a second holder appears
// (docs/architecture.md#membership-and-resync):
//
//  1. First rounds that may have counted the master's old votes must have
//     ended: the largest op timeout in the records, plus drift.
//  2. All keys are read from at least N−q+1 other masters that vote here, each
//     over one connection, and still do when they were read: they see every
//     lock that a majority held.
//  3. A key is copied only after it was read from all of them. The same value
//     everywhere it exists counts, with the largest remaining TTL; otherwise the
//     key is unresolved.
//  4. What the master has is never shortened; another value on it leaves the key
//     unresolved. Unresolved keys are read again: leftovers of failed attempts go
//     away. Until none is left it does not vote.
//  5. All of it happens in one generation of the master's connection.
//  6. Nothing is overwritten or removed on a master that has a record, so that
//     somebody may have counted it: what is superfluous there dies by its TTL. But
//     values of a register go that none of the peers has. They may be from an old
//     snapshot, and have been deleted since: the others forget that after a while,
//     and the one value would count.
//
// A master that came back empty has no record until it is admitted, and what it
// holds is in nobody's count. There a lock that was released, or taken by
// somebody else, while it was copied is put right: else the next master to
// restart would get the copy, too, and a majority hold a lock that nobody has.
//
// No rule relates two keys, so keys are streamed. All sources are scanned at once, and
// the worker that finds a name first copies that key. Copying a key twice is harmless.
// resync_frozen.go adds the rules of record format 4.

const (
	// resyncWorkers keep the proxy and all masters busy, even while many wait for the same master.
	resyncWorkers = 8
	// chunkBytes bounds the values that a worker holds, and the names of its unresolved keys.
	chunkBytes = 256 << 10
)

// resyncer is one attempt to resynchronize a master.
type resyncer struct {
	s         *reconciler
	r         *restoration
	to        peer
	bare      bool // to had no membership record at the start
	sources   []peer
	scanners  []scanner // by source
	seen      *nameSet
	meter     *meter
	unchosen  groupSet // see copyLateFreezes
	unchecked uncheckedLocks
}

// resync copies all keys of the sources to a master and returns how many.
func (s *reconciler) resync(ctx context.Context, r *restoration, to peer, sources []peer) (int64, error) {
	x := &resyncer{s: s, r: r, to: to, bare: to.bare(), sources: sources, seen: newNameSet(), meter: newMeter(s, r, to, sources)}
	defer x.seen.close()
	err := withScanners(ctx, sources, func(scanners []scanner) error {
		x.scanners = scanners
		return x.run(ctx)
	})
	if err == nil && !to.steady() {
		err = errMoved
	}
	return x.meter.copied, err
}

func (x *resyncer) run(ctx context.Context) error {
	if err := x.dropStale(ctx); err != nil { // a deleted value must not block a lock of that name
		return err
	}
	if err := inParallel(ctx, x.s.tasks, max(len(x.sources), resyncWorkers), x.work); err != nil {
		return err
	}
	if err := x.copyLateFreezes(ctx); err != nil {
		return err
	}
	if err := x.dropReleased(ctx, 0); err != nil {
		return err
	}
	if err := x.raiseFence(ctx); err != nil {
		return err
	}
	if err := vouchAll(x.sources); err != nil { // the scan of a flushed source ends early
		return err
	}
	return x.dropStale(ctx) // a source's record may have expired before it was copied
}

// work copies pages of the keys that one source lists.
func (x *resyncer) work(ctx context.Context, worker int) (err error) {
	source := worker % len(x.sources)
	var page, unresolved []string
	for more := true; more; {
		if page, more, err = x.scanners[source].nextPage(); err != nil {
			return x.sources[source].blame(err)
		}
		left, err := x.copyKeys(ctx, source, x.seen.filter(page), fillEmpty)
		if err != nil {
			return err
		}
		if unresolved = append(unresolved, left...); len(unresolved) > readNames || sizeOf(unresolved) > chunkBytes {
			if err := x.retry(ctx, source, unresolved); err != nil {
				return err
			}
			unresolved = nil
		}
		if err := x.meter.scanned(ctx); err != nil {
			return err
		}
	}
	return x.retry(ctx, source, unresolved)
}

const (
	// An unresolved key is read again for disputeTime, and at least disputeTries times, before the
	// master abstains on it. By then a running proxy has rolled back its failed attempts.
	disputeTime  = time.Second
	disputeTries = 8
	// A key that changes hands quickly looks disputed in most reads, so it needs many of them.
	earlyRetryPause = 10 * time.Millisecond
	lateRetryPause  = 160 * time.Millisecond
)

// retry copies unresolved keys again until none is left.
func (x *resyncer) retry(ctx context.Context, source int, names []string) (err error) {
	began := x.s.clock.Now()
	for try := 0; len(names) > 0 && err == nil && !x.s.off.Disputed; try++ {
		x.meter.differ(names)
		pause, lasting := earlyRetryPause, try >= disputeTries && x.s.clock.Now()-began >= disputeTime
		if lasting {
			pause = lateRetryPause
		}
		switch err = x.s.tasks.sleep(ctx, pause); {
		case err != nil:
		case lasting && x.mayAbstain():
			names, err = x.abstain(ctx, source, names)
		default:
			names, err = x.copyKeys(ctx, source, names, overwrite)
		}
	}
	return err
}

// copyKeys copies keys in chunks and returns the unresolved ones. Each worker reads its own
// source first, which spreads the load. The mode applies only to a bare master.
func (x *resyncer) copyKeys(ctx context.Context, first int, names []string, mode copyMode) (unresolved []string, err error) {
	if !x.bare {
		mode = keepExisting
	}
	for len(names) > 0 {
		merged, err := x.read(first, names)
		if err != nil {
			return nil, err
		}
		names = names[len(merged):]
		x.noteFreezes(merged)
		agreed, disputed := resolve(merged, len(x.sources))
		conflicts, err := x.store(ctx, first, agreed, mode)
		if err != nil {
			return nil, err
		}
		for _, name := range append(disputed, conflicts...) {
			unresolved = append(unresolved, strings.Clone(name)) // or it retains its whole page
		}
	}
	return unresolved, nil
}

// read merges what all sources hold at a non-empty prefix of names.
func (x *resyncer) read(first int, names []string) ([]found, error) {
	merged := make([]found, len(names))
	for i := range x.sources {
		source, n := (first+i)%len(x.sources), 0
		for size := 0; n < len(merged) && size < chunkBytes/len(x.sources); {
			batch, err := x.scanners[source].reread(names[n:len(merged)], merged[n:])
			if err != nil {
				return nil, x.sources[source].blame(err)
			}
			received := x.s.clock.Now()
			for k := range batch {
				size += batch[k].size()
				merged[n].add(&batch[k], received)
				n++
			}
		}
		merged = merged[:n]
	}
	return merged, vouchAll(x.sources)
}

// store writes keys to the master and returns those where it holds something else.
func (x *resyncer) store(ctx context.Context, first int, keys []found, mode copyMode) (conflicts []string, err error) {
	if len(keys) == 0 {
		return nil, nil
	}
	if err := x.to.raiseHorizon(ctx, horizonOver(keys)); err != nil {
		return nil, err
	}
	if conflicts, err = x.write(ctx, mode, keys); err != nil {
		return nil, err
	}
	x.meter.add(len(keys) - len(conflicts))
	if !x.bare {
		return conflicts, nil
	}
	x.unchecked.add(copiedLocks{locksAmong(keys), first, x.s.clock.Now() + x.s.roundsEnd()/releaseLagShare})
	return conflicts, x.dropReleased(ctx, maxUnchecked)
}

// orphans reduces keys, in place, to those that no source holds.
func (x *resyncer) orphans(first int, keys []found) ([]found, error) {
	for i := 0; i < len(x.sources) && len(keys) > 0 && !x.s.off.Orphans; i++ {
		source := (first + i) % len(x.sources)
		names, longest := make([]string, len(keys)), 0
		for k := range keys {
			names[k], longest = keys[k].key, max(longest, len(keys[k].value))
		}
		unread := keys
		keys = keys[:0]
		err := x.scanners[source].copies(names, longest+1, func(batch []copied) {
			for k := range batch {
				if !unread[k].matches(&batch[k]) {
					keys = append(keys, unread[k])
				}
			}
			unread = unread[len(batch):]
		})
		if err != nil {
			return nil, x.sources[source].blame(err)
		}
	}
	if len(keys) == 0 {
		return nil, nil
	}
	return keys, vouchAll(x.sources)
}

// dropStale removes the register values that no source has from a master that kept its data.
func (x *resyncer) dropStale(ctx context.Context) error {
	if x.bare {
		return nil
	}
	return x.to.visit(ctx, func(own reader) error {
		return own.names(KeyFilter{Type: typeHash}, func(page []string) error {
			if err := x.dropStaleAmong(ctx, own, page); err != nil {
				return err
			}
			return x.meter.scanned(ctx)
		})
	})
}

func (x *resyncer) dropStaleAmong(ctx context.Context, own reader, names []string) error {
	var values []found
	err := own.copies(names, 0, func(batch []copied) {
		for _, c := range batch {
			if c.isAccepted() {
				values = append(values, found{key: c.key, record: c.record})
			}
		}
	})
	if err != nil {
		return err
	}
	record := x.s.recordOf(x.r)
	if values, err = x.orphans(0, values); err != nil || len(values) == 0 {
		return err
	}
	return x.to.io().dropValues(ctx, record, values)
}

// raiseFence makes the master's fencing tokens exceed all that the sources have issued.
func (x *resyncer) raiseFence(ctx context.Context) error {
	floor := int64(0)
	for i := range x.sources {
		issued, err := x.sources[i].io().fenceFloor(ctx)
		if err != nil {
			return x.sources[i].blame(err)
		}
		floor = max(floor, issued)
	}
	if floor == 0 {
		return nil
	}
	return x.to.io().setFenceFloor(ctx, floor)
}
