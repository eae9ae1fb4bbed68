package resync

import (
	"context"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/replica"
)

// The sweep finds what the target holds and no source does: leftovers from its disk, from missed
// releases and from abandoned attempts. Promises, freezes and strings without a TTL stay, and so
// do foreign strings (foreign.go).

// sweep is a worker that sweeps pages of the target's keys.
func (x *resyncer) sweep(ctx context.Context, worker int) (err error) {
	var page []string
	for more := !x.Off.Sweep; more; {
		if page, more, err = x.own.NextPage(); err != nil {
			return err
		}
		if err := x.sweepPage(ctx, worker%len(x.Sources), page); err != nil {
			return err
		}
	}
	return nil
}

// sweepRecords sweeps the register's records once more, because a source's record may have
// expired between the sweep and the copy. A bare target has no older value that could outlive it.
func (x *resyncer) sweepRecords(ctx context.Context) error {
	if x.guard().Bare() {
		return nil
	}
	return x.own.Names(replica.KeyFilter{Type: replica.TypeHash}, func(page []string) error { return x.sweepPage(ctx, 0, page) })
}

func (x *resyncer) sweepPage(ctx context.Context, source int, names []string) error {
	if err := x.sweepKeys(ctx, &x.unchecked, source, names, nil); err != nil {
		return err
	}
	return x.Meter.Scanned(ctx)
}

// sweepNow sweeps some keys and waits for the removals. It returns the keys whose lock must stay.
func (x *resyncer) sweepNow(ctx context.Context, source int, names []string) (kept map[string]bool, err error) {
	var q checkQueue
	kept = map[string]bool{}
	if err := x.sweepKeys(ctx, &q, source, names, kept); err != nil {
		return nil, err
	}
	return kept, x.runChecks(ctx, &q, 0)
}

// sweepKeys removes the register values that no source holds, and queues such locks for a second
// check. Unless kept is nil, it notes there which keys have a lock that stays.
func (x *resyncer) sweepKeys(ctx context.Context, q *checkQueue, source int, names []string, kept map[string]bool) error {
	for len(names) > 0 {
		batch, err := x.own.Batch(names, replica.WholeValue)
		if err != nil {
			return err
		}
		names = names[len(batch):]
		x.notePlaceholders(batch)
		if err := x.dropValues(ctx, source, batch); err != nil {
			return err
		}
		locks, err := x.withoutForeign(expiringLocks(batch), batch)
		if err != nil {
			return err
		}
		orphans, err := x.orphanedLocks(source, locks)
		if err != nil {
			return err
		}
		if kept != nil {
			noteKept(kept, batch, orphans)
		}
		if err := x.checkLater(ctx, q, source, orphans); err != nil {
			return err
		}
	}
	return nil
}

// dropValues removes the register values among the target's copies that no source holds. The
// sources forget a deleted value after a while, and the target's would then count.
func (x *resyncer) dropValues(ctx context.Context, source int, own []replica.Copy) (err error) {
	var values []replica.Merged
	for i := range own {
		if c := &own[i]; c.IsAccepted() {
			values = append(values, replica.Merged{Key: c.Key, Record: c.Record})
		}
	}
	if values, err = x.orphans(source, values); err != nil || len(values) == 0 {
		return err
	}
	return x.To.IO().DropValues(ctx, x.guard(), values)
}

// expiringLocks returns the locks among copies, frozen or not. No proxy writes a string without a TTL.
func expiringLocks(copies []replica.Copy) []replica.Merged {
	locks := make([]replica.Merged, 0, len(copies))
	for i := range copies {
		if l := copies[i].Lock(); l != nil && l.TTL != redlock.NoTTL {
			locks = append(locks, replica.Merged{Key: copies[i].Key, Value: l.Value, Tag: l.Tag})
		}
	}
	return locks
}

func noteKept(kept map[string]bool, own []replica.Copy, orphans []replica.Merged) {
	for i := range own {
		kept[own[i].Key] = own[i].Lock() != nil
	}
	for i := range orphans {
		delete(kept, orphans[i].Key)
	}
}
