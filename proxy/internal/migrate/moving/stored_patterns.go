package moving

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/finding"
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/migrate/carry"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/membership"
)

// The masters store each application's patterns in an entry ([membership.Patterns]). That covers what no
// comparison with running proxies can show, such as the restart of a lone proxy. The rules add to those
// in added_patterns.go:
//
//  1. A proxy serves locks only while the entry admits its patterns ([data.Routing.IsAdmittedBy]). A term's
//     lease covers the entry, because it is extended only for a phase and a counter that the proxy has approved
//     after reading the entry. A proxy that has served, and is no longer admitted, stops.
//  2. The entry changes only when no proxy is seen to have other patterns; see pattern_change.go.
//  3. An acquire asks the backend until a scan has covered its pattern; see unscanned.go.
//  4. A proxy that has lost both sides reads the entry before its clients use the backend again.
//
// Together, redlock/model/patterns.pml and entry.pml have a violation without each of these rules.

const (
	// rereadInterval is how often the entry is read although the counter is unchanged. That repairs the
	// copies that a resync by release 0.12.0 has omitted.
	rereadInterval = 5 * time.Second
	// gateTime is how long rule 4 waits for the masters. Data must not depend on them for longer.
	gateTime = 2 * Patience
)

// PatternStore is the masters, which store the entries; see [masters.Cluster.SyncPatterns].
type PatternStore interface {
	Placement() (p membership.Placement, at time.Duration, known bool)
	SyncPatterns(ctx context.Context, application string, known membership.Patterns) (membership.Patterns, error)
	ProposePatterns(ctx context.Context, application string, proposal membership.Patterns) (membership.Patterns, error)
	RaiseRevision(ctx context.Context) error
	AllDatabases(ctx context.Context) ([]int, error)
	carry.Scanner
}

// conflictError says why this proxy's patterns must not serve beside the stored ones.
type conflictError struct {
	stored membership.Patterns
	reason error
}

func (e *conflictError) Error() string {
	return fmt.Sprintf("the masters store %s for this application, and %v", data.RoutingOf(e.stored).Flags(), e.reason)
}

func isConflict(err error) bool {
	_, is := errors.AsType[*conflictError](err)
	return is
}

// Registry compares this proxy's patterns with its application's entry.
type Registry struct {
	moves *Moves
	store PatternStore
	log   *slog.Logger
	wake  chan struct{}

	approved atomic.Pointer[membership.Placement] // nil while the proxy has not served locks
	failure  atomic.Pointer[error]                // of the last check

	mu     sync.Mutex
	latest membership.Patterns // that the masters have shown

	// The goroutine of Start and Follow owns these.
	readAt  time.Time
	serial  uint64           // of the entry that was last approved, …
	phase   membership.Phase // … and the phase of that approval
	settled uint64           // the serial for which this proxy has waited at its start
}

// UseStoredPatterns makes all terms depend on the returned registry. Call it before the first term, and
// then [Registry.Start] and [Registry.Follow].
func (m *Moves) UseStoredPatterns(store PatternStore, log *slog.Logger) *Registry {
	r := &Registry{moves: m, store: store, log: log, wake: make(chan struct{}, 1)}
	m.registry.Store(r)
	m.GateConnections(r.gate)
	return r
}

// Start returns an error if the proxy must not start. It may first change the entry. Data must not depend
// on the masters, so it leaves the check to [Registry.Follow] if they do not answer in time. It needs [Moves.Join].
func (r *Registry) Start(ctx context.Context) error {
	for end := time.Now().Add(Patience); time.Now().Before(end) && ctx.Err() == nil; dial.Pause(ctx, glance/20) {
		if err := r.check(ctx); err != nil || r.approved.Load() != nil {
			return err
		}
	}
	return nil
}

// Follow returns an error when the proxy must stop, and nil when ctx ends.
func (r *Registry) Follow(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.wake:
		case <-time.After(lease / 2):
		}
		if err := r.check(ctx); err != nil && ctx.Err() == nil {
			return err
		}
		if r.failure.Load() != nil {
			dial.Pause(ctx, glance/4) // each waiting client wakes this loop
		}
	}
}

// check reads the entry if that is due, and returns only a conflict. Status shows other errors.
func (r *Registry) check(ctx context.Context) error {
	first := r.approved.Load() == nil
	for {
		again, err := r.step(ctx)
		if err != nil {
			r.failure.Store(&err)
			if isConflict(err) {
				return err
			}
			return nil
		}
		if !again {
			break
		}
	}
	r.failure.Store(nil)
	if first && r.approved.Load() != nil {
		r.clearAtStart(ctx)
	}
	return nil
}

// step approves the present placement, or prepares that and asks to be called again. The counter must be
// noted before the entry is read, and so must this proxy's patterns, which may become active meanwhile.
func (r *Registry) step(ctx context.Context) (again bool, err error) {
	placement, _, known := r.store.Placement()
	if !known || !r.isDue(placement) {
		return false, nil
	}
	phase, own := placement.Phase, r.moves.Routing()
	if phase.Place() == membership.OnData { // any patterns may serve
		r.approve(placement)
		return false, nil
	}
	entry, err := r.read(ctx)
	if err == nil && !entry.AppliesIn(phase) {
		// The move has compared the running proxies, and writes to slow disks must not lengthen its pause.
		if phase.Place() == membership.ToMasters && r.approved.Load() != nil {
			r.approve(placement)
		}
		entry, err = r.propose(ctx, r.firstEntry(entry, own, phase))
	}
	if err != nil {
		return false, err
	}
	if r.approved.Load() == nil {
		again, err = r.prepareStart(ctx, entry, own, phase)
	} else {
		err = r.checkRunning(entry, own, phase)
	}
	if again || err != nil {
		return again, err
	}
	r.serial, r.phase = entry.Serial, phase
	r.moves.coverage.noteCleared(phase, entry.Cleared[r.moves.Label()], own)
	r.approve(placement)
	return false, r.shareCleanScan(ctx, entry, phase)
}

// prepareStart does what a proxy that has not served yet must do before it can serve by an entry.
func (r *Registry) prepareStart(ctx context.Context, entry membership.Patterns, own data.Routing, phase membership.Phase) (again bool, err error) {
	switch {
	case !own.IsAdmittedBy(entry):
		if err := r.adapt(ctx, entry, phase); err != nil {
			return false, &conflictError{entry, err}
		}
		return true, nil
	case !isFreshlyChanged(entry, own):
		return false, nil
	case r.settled != entry.Serial:
		return true, r.settleAtStart(ctx, entry)
	}
	// A proxy that has lost the masters has not noticed the change.
	listed, _, _ := r.moves.ListPeers(ctx) // without the backend, the acquires of the new keys fail anyway
	if other := r.moves.FindConflict(listed); other != "" {
		return false, &conflictError{entry, fmt.Errorf("the proxy that connects to the data backend from %.100q still has others", other)}
	}
	return false, nil
}

// checkRunning returns an error if a proxy that has served cannot go on by an entry.
func (r *Registry) checkRunning(entry membership.Patterns, own data.Routing, phase membership.Phase) error {
	if !own.IsAdmittedBy(entry) {
		return &conflictError{entry, errors.New("this proxy has served by other patterns")}
	}
	// Its scan of the backend no longer counts if a pattern was removed and added again.
	missedChange := phase == r.phase && entry.Serial > r.serial+1
	if missedChange && isFreshlyChanged(entry, own) {
		return &conflictError{entry, errors.New("they were different while this proxy was cut off, so it needs a restart")}
	}
	return nil
}

// isDue also holds while acquires ask the backend, because another proxy's scan can end that.
func (r *Registry) isDue(p membership.Placement) bool {
	c := &r.moves.coverage
	asks := len(c.lacks(p.Phase, r.moves.patternsInForce())) > 0
	isCurrent := r.hasApproved(p) && r.failure.Load() == nil && time.Since(r.readAt) < rereadInterval
	return !isCurrent || asks || len(c.toShare(p.Phase)) > 0
}

func (r *Registry) hasApproved(p membership.Placement) bool {
	approved := r.approved.Load()
	return approved != nil && *approved == p
}

func (r *Registry) approve(p membership.Placement) {
	r.readAt = time.Now()
	r.approved.Store(&p)
	r.moves.again.Store(0)
}

// read returns the entry, and restores it on masters that have lost it.
func (r *Registry) read(ctx context.Context) (membership.Patterns, error) {
	r.mu.Lock()
	latest := r.latest
	r.mu.Unlock()
	return r.note(r.store.SyncPatterns(ctx, r.moves.Routing().Application, latest))
}

// propose returns the entry afterwards, which may be another proxy's.
func (r *Registry) propose(ctx context.Context, proposal membership.Patterns) (membership.Patterns, error) {
	return r.note(r.store.ProposePatterns(ctx, r.moves.Routing().Application, proposal))
}

func (r *Registry) note(entry membership.Patterns, err error) (membership.Patterns, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.latest = r.latest.Merge(entry)
	return entry, err
}

// gate is rule 4. The patterns may have changed while no other proxy could see this one.
func (r *Registry) gate(ctx context.Context, regained time.Time) error {
	for m := r.moves; ; dial.Pause(ctx, glance/4) {
		if failure := r.failure.Load(); failure != nil && isConflict(*failure) {
			return errors.New("this proxy is stopping, because the masters store other patterns")
		}
		if time.Since(regained) > gateTime || ctx.Err() != nil {
			return nil
		}
		if t := m.Present(); t != nil && !m.IsOver(t) {
			return nil
		}
	}
}

// AwaitsPatterns reports whether the masters show a phase, but the proxy has not yet compared its patterns
// with their entry.
func (m *Moves) AwaitsPatterns() bool {
	r := m.registry.Load()
	if r == nil || r.approved.Load() != nil {
		return false
	}
	_, _, known := r.store.Placement()
	return known
}

// finding is the zero finding unless locks fail because the entry cannot be read. A nil r has none.
func (r *Registry) finding() health.Finding {
	if r == nil {
		return health.Finding{}
	}
	failure := r.failure.Load()
	if p, _, known := r.store.Placement(); failure == nil || !known || r.hasApproved(p) {
		return health.Finding{}
	}
	return health.Finding{
		Name: finding.Migration, Severity: health.Outage, State: "unread",
		Problem: fmt.Sprintf("The proxy cannot compare its --lock-keys with those that the masters store: %.300v.", *failure),
		Action:  "Make sure that a majority of the masters accepts writes.",
	}
}
