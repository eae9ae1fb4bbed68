package moving

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"redlock-proxy/internal/wait"
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/redlock/masters"
	"redlock-proxy/redlock/membership"
)

// This file changes an application's entry. The first proxy stores its patterns, and so does each move to the
// masters. Any other change requires that no proxy is seen to have other patterns. One may still have started
// since that check, or be cut off, so each change settles: it raises the counter, and waits for a lease.
// A proxy that has lost the masters notices neither, so the backend's list is read again before an addition is used.
//
//   - An addition is stored without its new patterns in [membership.Patterns.Cleared].
//   - A removal, or a change of --data-keys, happens only at a start. It closes the entry, and then makes sure
//     that the masters have no key that it would leave behind.
//   - A running proxy of release 0.12.0 overrules the entry, which may be left from before a rollback.

var errOvertaken = errors.New("another proxy is changing them")

// successor returns the entry that replaces another with some patterns.
func successor(entry membership.Patterns, next data.Routing, phase membership.Phase) membership.Patterns {
	p := next.Stored()
	p.Serial, p.Phase = entry.Serial+1, max(entry.Phase, membership.EntryPhase(phase))
	if entry.AppliesIn(phase) && p.Data.Includes(entry.Data) {
		return p.KeepCleared(entry)
	}
	return p
}

// firstEntry returns what replaces an entry that is absent, or has ended with a move.
func (r *Registry) firstEntry(ended membership.Patterns, own data.Routing, phase membership.Phase) membership.Patterns {
	toMasters := phase.Place() == membership.ToMasters
	if !toMasters { // that move also carries the keys of pending patterns
		own = own.InForce()
	}
	p := successor(ended, own, phase)
	// A move carries only the keys of the proxies that ran when it began.
	swept := toMasters && r.approved.Load() != nil
	founded := r.moves.Founded() && r.approved.Load() == nil
	if swept || founded {
		return p.Clear(p.Lock, r.moves.Label())
	}
	return p
}

// adapt changes the entry for a starting proxy that it does not admit, or makes the proxy's further patterns
// pending. Its error says why neither is safe.
func (r *Registry) adapt(ctx context.Context, entry membership.Patterns, phase membership.Phase) error {
	m := r.moves
	own, stored := m.Routing(), data.RoutingOf(entry)
	siblings, complete, _ := m.beginRollout(answersAwaited) // an error leaves the answers incomplete
	if hasOlderTwin(own, siblings) {
		return r.overrule(ctx, successor(entry, own.InForce(), phase), siblings)
	}
	if entry.Closed && own.InForce().Digest() == stored.Digest() { // a removal was interrupted, and has been reverted
		return r.change(ctx, successor(entry, stored, phase))
	}
	if phase.Place() != membership.OnMasters {
		return errors.New("a migration is under way")
	}
	obstacle, adds := m.findOtherPatternsAmong(ctx, siblings, complete), own.Includes(stored)
	mayWait := adds && !entry.Closed
	switch {
	case mayWait && (obstacle != nil || m.HasPendingPatterns()):
		return m.addPatterns([]introduction{{Routing: stored}})
	case obstacle != nil:
		return fmt.Errorf("they cannot change until this has ended: %s", strings.TrimSuffix(obstacle.Problem, "."))
	case adds:
		return r.change(ctx, successor(entry, own, phase))
	}
	return r.remove(ctx, entry, phase)
}

// hasOlderTwin reports whether a proxy of release 0.12.0 has the same patterns in force.
func hasOlderTwin(own data.Routing, siblings []introduction) bool {
	return slices.ContainsFunc(siblings, func(i introduction) bool {
		return !i.StoresPatterns && i.InForce().Digest() == own.InForce().Digest()
	})
}

// hasOlderTwinOnBackend is hasOlderTwin for the proxies of the same backend. The address counts too, because
// two proxies have different run IDs for a moment when the backend restarts.
func hasOlderTwinOnBackend(own data.Routing, siblings []introduction) bool {
	elsewhere := func(i introduction) bool { return i.Address != own.Address && !own.SharesBackend(i.Routing) }
	return hasOlderTwin(own, slices.DeleteFunc(slices.Clone(siblings), elsewhere))
}

// overrule stores the patterns of an older twin, unless that would stop a running proxy. They must not become
// pending instead, because the twin's clients already use them.
func (r *Registry) overrule(ctx context.Context, proposal membership.Patterns, siblings []introduction) error {
	if slices.ContainsFunc(siblings, func(i introduction) bool { return i.StoresPatterns && !i.IsAdmittedBy(proposal) }) {
		return errors.New("another proxy serves by them")
	}
	if hasOlderTwinOnBackend(r.moves.Routing(), siblings) {
		proposal = proposal.Clear(proposal.Lock, r.moves.Label())
	}
	return r.change(ctx, proposal)
}

// change proposes an entry, and settles it. The caller must read again whether it has been stored.
func (r *Registry) change(ctx context.Context, proposal membership.Patterns) error {
	entry, err := r.propose(ctx, proposal)
	if err == nil {
		err = r.settleAtStart(ctx, entry)
	}
	if err != nil {
		return fmt.Errorf("they cannot be changed: %w", err)
	}
	r.logEntry(entry)
	return nil
}

func (r *Registry) logEntry(entry membership.Patterns) {
	if !entry.Closed {
		r.log.Info("the masters now store this application's patterns", "patterns", data.RoutingOf(entry).Flags())
	}
}

// remove replaces an entry that has lock keys which this proxy sends to the backend. The first scan keeps a
// refused start from closing the entry. The second finds the keys of a proxy that has served since.
func (r *Registry) remove(ctx context.Context, entry membership.Patterns, phase membership.Phase) error {
	stored := data.RoutingOf(entry)
	if err := r.checkLeftBehind(ctx, stored); err != nil {
		return err
	}
	closed := entry
	if !entry.Closed { // proxies that start together share one closing
		closed.Serial, closed.Closed = entry.Serial+1, true
	}
	if err := r.change(ctx, closed); err != nil {
		return err
	}
	if err := r.checkLeftBehind(ctx, stored); err != nil {
		return err
	}
	if now, err := r.read(ctx); err != nil || !now.Equal(closed) {
		return err // the caller starts over with another proxy's entry
	}
	final := successor(entry, r.moves.Routing(), phase)
	final.Serial = closed.Serial + 1
	entry, err := r.propose(ctx, final) // no proxy serves by a closed entry, so nothing has to settle
	if err == nil {
		r.logEntry(entry)
	}
	return err
}

// checkLeftBehind returns an error if the masters have a key that this proxy would look for on the backend.
func (r *Registry) checkLeftBehind(ctx context.Context, stored data.Routing) error {
	databases, err := r.store.AllDatabases(ctx)
	if err != nil {
		return fmt.Errorf("the masters cannot be scanned for their keys: %w", err)
	}
	wasLock := stored.Matcher()
	isLeft := func(key string) bool { return wasLock([]byte(key)) && !r.moves.IsLock([]byte(key)) }
	for _, db := range databases {
		for cursor, more := uint64(0), true; more; more = cursor != 0 {
			var keys []string
			if keys, cursor, err = r.store.Scan(ctx, db, cursor, masters.KeyFilter{}); err != nil {
				return fmt.Errorf("the masters cannot be scanned for their keys: %w", err)
			}
			if i := slices.IndexFunc(keys, isLeft); i >= 0 {
				return fmt.Errorf("this proxy would not see the key %.100q, which is on the masters in database %d", keys[i], db)
			}
		}
	}
	return nil
}

// isFreshlyChanged reports whether a proxy may still serve by the entry's predecessor, and send some of this
// one's lock keys to the backend. Whoever has cleared a pattern has waited for that before.
func isFreshlyChanged(entry membership.Patterns, own data.Routing) bool {
	return entry.Serial > 1 && !entry.ClearedAnywhere().Includes(own.InForce().Stored().Lock)
}

// settle returns when no proxy has a lease for an entry before the one that was last read. Each proxy raises
// the counter itself, because the one that has written the entry may have died before it could.
func (r *Registry) settle(ctx context.Context) error {
	if err := r.store.RaiseRevision(ctx); err != nil {
		return err
	}
	return wait.Sleep(ctx, settles)
}

func (r *Registry) settleAtStart(ctx context.Context, entry membership.Patterns) error {
	err := r.settle(ctx)
	if err == nil {
		r.settled = entry.Serial
	}
	return err
}

// storeAddition puts the pending patterns into the entry, and returns nil once they may be used. The caller
// has seen no proxy with other patterns. A nil r stores nothing.
func (r *Registry) storeAddition(ctx context.Context) error {
	if r == nil {
		return nil
	}
	phase, own := r.approved.Load().Phase, r.moves.Routing()
	entry, err := r.read(ctx)
	if err != nil {
		return err
	}
	if !entry.AppliesIn(phase) || !own.IsAdmittedBy(entry) {
		return errOvertaken
	}
	own.Previous = nil
	if !own.IsAdmittedBy(entry) {
		if entry, err = r.propose(ctx, successor(entry, own, phase)); err != nil {
			return err
		}
	}
	if isFreshlyChanged(entry, own) {
		if err := r.settle(ctx); err != nil {
			return err
		}
	}
	now, err := r.read(ctx)
	if err == nil && (now.Serial != entry.Serial || !own.IsAdmittedBy(now)) {
		return errOvertaken
	}
	return err
}
