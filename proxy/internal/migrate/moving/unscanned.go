package moving

import (
	"context"
	"sync"
	"sync/atomic"

	"redlock-proxy/internal/finding"
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/membership"
)

// When a backend or a pattern is added, the backend may hold locks that the masters do not know. Acquires of such
// keys ask it, and fail without an answer, until the pattern is cleared or this proxy has scanned the backend.
// After a scan the proxy refuses only the keys that it has found, so a stale key makes no other lock wait.
//
// A pattern is cleared by a scan that finds none of its keys or is denied, by the founder of a quorum, by a move to the
// masters, and by a running proxy of release 0.12.0 that has it on this backend.
// The entry keeps that for the backend's address.

// coverage says for which patterns an acquire need not ask the backend.
type coverage struct {
	unscanned atomic.Pointer[func(key []byte) bool] // see [Moves.Unscanned]

	mu       sync.Mutex
	own      *data.Routing    // nil without a registry
	phase    membership.Phase // to which the three sets apply
	cleared  membership.StringSet
	scanned  membership.StringSet // this proxy remembers all their keys on the backend
	unshared membership.StringSet // this proxy has cleared them, and the entry does not say so yet
}

// noteCleared takes the cleared patterns from the entry. It must precede the phase's first term.
func (c *coverage) noteCleared(phase membership.Phase, cleared membership.StringSet, own data.Routing) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if phase != c.phase {
		c.phase, c.scanned, c.unshared = phase, nil, nil
	}
	c.own, c.cleared, c.unshared = &own, cleared, c.unshared.Without(cleared)
	c.update()
}

// noteScan records a complete scan for some patterns, of which the clean ones have matched no key.
func (c *coverage) noteScan(phase membership.Phase, patterns, clean membership.StringSet) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.own == nil || phase != c.phase {
		return
	}
	c.scanned, c.unshared = c.scanned.Union(patterns), c.unshared.Union(clean).Without(c.cleared)
	c.update()
}

// update derives unscanned. c.mu is held.
func (c *coverage) update() {
	covered := *c.own
	covered.LockKeys = c.cleared.Union(c.scanned)
	if covered.Includes(*c.own) {
		c.unscanned.Store(nil)
		return
	}
	isCovered := covered.Matcher()
	c.unscanned.Store(new(func(key []byte) bool { return !isCovered(key) }))
}

// toShare returns the patterns that this proxy has cleared in a phase, unless the entry has them.
func (c *coverage) toShare(phase membership.Phase) membership.StringSet {
	c.mu.Lock()
	defer c.mu.Unlock()
	if phase != c.phase {
		return nil
	}
	return c.unshared
}

// lacks returns those of some patterns whose acquires ask the backend in a phase.
func (c *coverage) lacks(phase membership.Phase, patterns membership.StringSet) membership.StringSet {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.own == nil || phase != c.phase || phase.Place() != membership.OnMasters {
		return nil
	}
	return patterns.Without(c.cleared).Without(c.scanned)
}

// Unscanned returns a function that reports whether the acquire of a lock key must ask the backend, or nil
// if none must. Call it before [Moves.MayKnowBackendLocks], which takes over when a scan ends.
func (m *Moves) Unscanned() func(key []byte) bool {
	if isUnscanned := m.coverage.unscanned.Load(); isUnscanned != nil {
		return *isUnscanned
	}
	return nil
}

// patternsInForce returns this proxy's lock patterns without the pending ones.
func (m *Moves) patternsInForce() membership.StringSet { return m.Routing().InForce().Stored().Lock }

// unscannedFinding is the zero finding unless acquires fail because they must ask a backend that is down.
func (m *Moves) unscannedFinding(t *Term) health.Finding {
	if _, up := m.Redis.State(); up || t == nil {
		return health.Finding{}
	}
	all := m.patternsInForce()
	f := health.Finding{Name: finding.Migration, Action: finding.RestoreBackend}
	switch lacking := m.coverage.lacks(t.Phase, all); len(lacking) {
	case 0:
		return health.Finding{}
	case len(all):
		f.Severity, f.Problem = health.Outage, "Acquires fail until the proxy has scanned the data backend, which may hold locks."
	default:
		f.Severity, f.Problem = health.Warning, "Acquires of some --lock-keys fail until the proxy has scanned the data backend, which may hold such locks."
	}
	return f
}

// shareCleanScan adds the patterns that this proxy has cleared to the entry.
func (r *Registry) shareCleanScan(ctx context.Context, entry membership.Patterns, phase membership.Phase) error {
	cleared := r.moves.coverage.toShare(phase)
	if len(cleared) == 0 {
		return nil
	}
	own, backend := r.moves.Routing(), r.moves.Label()
	entry, err := r.note(r.store.SyncPatterns(ctx, own.Application, entry.Clear(cleared, backend)))
	if err == nil && !entry.Closed {
		r.moves.coverage.noteCleared(phase, entry.Cleared[backend], own)
	}
	return err
}

// clearAtStart clears the patterns of a proxy that has just been admitted, if they were served without
// questions before. Otherwise an upgrade, or a second proxy of a new quorum, would need the backend.
func (r *Registry) clearAtStart(ctx context.Context) {
	m, phase := r.moves, r.approved.Load().Phase
	patterns := m.patternsInForce()
	if len(m.coverage.lacks(phase, patterns)) == 0 {
		return
	}
	if !m.Founded() {
		siblings, _, _ := m.peers.Load().askSiblings(lease / 2) // without an answer, a scan clears them
		if !hasOlderTwinOnBackend(m.Routing(), siblings) {
			return
		}
	}
	m.coverage.noteScan(phase, patterns, patterns)
	_, _ = r.step(ctx) // Follow repeats it
}
