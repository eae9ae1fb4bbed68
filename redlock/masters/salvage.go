package masters

import (
	"cmp"
	"context"
	_ "embed"
	"hash/maphash"
	"slices"
	"strings"

	"redlock-proxy/redlock/membership"
)

// When --max-recovery-wait runs out, a key may survive on a minority only, where a quorum
// would overlook it and repair would delete it. So the master first receives every key that
// any reachable member holds, whether that member votes or not.
//
// Clients keep trying meanwhile, and each attempt leaves copies until it is rolled back.
// Keys that differ are therefore read twice, and a lock counts only if it was there both times.

// salvageKeys bounds the keys that await their second read.
const salvageKeys = 20_000

//go:embed replace.lua
var replacePrelude string

// salvager is one attempt to give a master the surviving keys.
type salvager struct {
	resyncer                   // sources[0] is the master itself
	intact   membership.Bitset // the sources that lost nothing

	names  []string        // that await their second read
	bytes  int             // in names
	grants map[uint64]bool // fingerprints of their copies at the first read
	seed   maphash.Seed
}

// salvage copies the surviving keys to a master and returns how many it lacked.
func (s *reconciler) salvage(ctx context.Context, r *restoration, to peer) (int64, error) {
	sources, intact := s.survivors(to)
	x := &salvager{
		resyncer: resyncer{s: s, r: r, to: to, sources: sources, meter: newMeter(s, r, to, sources)},
		intact:   intact, grants: make(map[uint64]bool), seed: maphash.MakeSeed(),
	}
	if _, err := to.io().extendMarker(ctx, r.marker, markerLife); err != nil {
		return 0, err
	}
	err := withScanners(ctx, sources, func(scanners []scanner) error {
		x.scanners = scanners
		for _, source := range scanners[1:] {
			if err := source.names(KeyFilter{}, func(page []string) error { return x.compare(ctx, page) }); err != nil {
				return err
			}
			if err := x.flush(ctx); err != nil {
				return err
			}
		}
		return x.raiseFence(ctx)
	})
	return x.meter.add(0), err
}

// survivors returns a master followed by the other reachable members, and which lost nothing.
func (s *reconciler) survivors(to peer) (all []peer, intact membership.Bitset) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all = []peer{to}
	for i, u := range s.ups {
		status := &s.statuses[i]
		healthy := status.Serial > 0 || status.Cause == membership.Waits
		if conn, _ := u.connection(); conn != nil && u != to.u && (healthy || status.Lost) {
			if healthy {
				intact.Set(len(all))
			}
			all = append(all, peer{u, conn})
		}
	}
	return all, intact
}

// compare is the first read. It notes the keys on which the sources differ.
func (x *salvager) compare(ctx context.Context, names []string) error {
	for len(names) > 0 {
		rows, err := x.readRows(names)
		if err != nil {
			return err
		}
		for k, row := range rows {
			if slices.ContainsFunc(row, func(c copied) bool { return x.lacks(&row[0], &c) }) {
				x.names, x.bytes = append(x.names, strings.Clone(names[k])), x.bytes+len(names[k])
				for i := range row {
					x.grants[x.fingerprint(&row[i])] = true
				}
			}
		}
		names = names[len(rows):]
	}
	if len(x.names) >= salvageKeys || x.bytes >= chunkBytes {
		return x.flush(ctx)
	}
	return x.meter.scanned(ctx)
}

// lacks reports whether another master's copy has anything that this master's does not.
func (x *salvager) lacks(own, other *copied) bool {
	return other.isLock() && (!sameValue(own, other) || own.accepted() != other.accepted() || other.owned && !own.owned || other.remaining() > own.remaining()+x.s.config.OpTimeout)
}

func (x *salvager) fingerprint(c *copied) uint64 {
	return maphash.Comparable(x.seed, [...]any{c.key, c.kind, c.value, c.tag.id})
}

// flush reads the noted keys again and copies what survives.
func (x *salvager) flush(ctx context.Context) error {
	if len(x.names) == 0 {
		return nil
	}
	if err := x.s.tasks.sleep(ctx, x.s.roundsEnd()); err != nil {
		return err
	}
	for len(x.names) > 0 {
		rows, err := x.readRows(x.names[:min(len(x.names), readBatch)])
		if err != nil {
			return err
		}
		if err := x.replace(ctx, rows); err != nil {
			return err
		}
		x.names = x.names[len(rows):]
	}
	x.bytes = 0
	clear(x.grants)
	return x.meter.scanned(ctx)
}

// replace gives the master the survivor of each row.
func (x *salvager) replace(ctx context.Context, rows [][]copied) error {
	merged := make([]found, len(rows))
	for k, row := range rows {
		for i := range row {
			if c := &row[i]; !c.isAccepted() && !c.owned && (c.record != nil || !x.grants[x.fingerprint(c)]) {
				*c = copied{}
			}
		}
		best := survivor(row, x.intact)
		for i := range row {
			if sameValue(best, &row[i]) {
				merged[k].add(&row[i], x.s.clock.Now())
			}
		}
		merged[k].disputed = false // a copy without an ID may have joined two grants of one token
	}
	keys, _ := resolve(merged, len(x.sources))
	if err := x.to.raiseHorizon(ctx, horizonOver(keys)); err != nil {
		return err
	}
	x.meter.add(len(keys))
	return x.to.io().replace(ctx, x.s.recordOf(x.r), keys)
}

// readRows returns every source's copy of each key in a non-empty prefix of names.
func (x *salvager) readRows(names []string) ([][]copied, error) {
	rows := make([][]copied, min(len(names), readBatch))
	for i, source := range x.scanners {
		batch, err := source.batch(names[:len(rows)], wholeValue)
		if err != nil {
			return nil, x.sources[i].blame(err)
		}
		rows = rows[:len(batch)]
		for k := range rows {
			rows[k] = append(rows[k], thaw(batch[k]))
		}
	}
	return rows, nil
}

// thaw reduces a frozen key to its lock, or to its record if the register has taken it over.
func thaw(c copied) copied {
	if c.frozen != nil && !c.frozen.tag.isPlaceholder() && !c.owned && !c.isAccepted() {
		return *c.frozen
	}
	c.frozen = nil
	return c
}

// sameValue reports whether two copies are of one grant, or are both records of a register.
func sameValue(a, b *copied) bool {
	return a.isLock() && b.isLock() && a.kind == b.kind && a.value == b.value && a.tag.id.Matches(b.tag.id)
}

// survivor chooses among the copies of a key: the value that most masters hold, then that of
// an intact master, then the one that expires last.
func survivor(row []copied, intact membership.Bitset) *copied {
	best, bestScore := &row[0], 0
	for i := range row {
		c, score := &row[i], 0
		for j := range row {
			if sameValue(c, &row[j]) {
				score += 2
			}
		}
		if intact.Has(i) {
			score++
		}
		if cmp.Or(cmp.Compare(score, bestScore), cmp.Compare(c.remaining(), best.remaining())) > 0 {
			best, bestScore = c, score
		}
	}
	return best
}

func (s serverIO) replace(ctx context.Context, record string, keys []found) error {
	if _, err := s.each(ctx, withGrants(s.u.config.Name, "local merges = false\n"+replacePrelude+copyScript), record, keys, appendLock); err != nil {
		return err
	}
	_, err := s.each(ctx, withGrants(s.u.config.Name, "local merges = true\n"+replacePrelude+recordsScript), record, keys, s.appendRecord)
	return err
}
