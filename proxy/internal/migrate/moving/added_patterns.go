package moving

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/finding"
	"redlock-proxy/internal/wait"
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/migrate/roster"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/membership"
)

// A rolling restart may add patterns to --lock-keys while the locks are on the masters. The new keys are
// pending (see [data.Redis.IsPending]) until no proxy can grant them on the backend, and none exists there:
//
//  1. Every proxy of the application has the same patterns. Both the masters and the backend must show
//     that, because a proxy can lose its connections to either and go on serving.
//  2. Each proxy that had other patterns has said that it stops, because it can also lose both; see [rollout].
//  3. That stays so, because a proxy without the patterns starts only beside another that lacks them.
//  4. A scan of the backend then finds no pending key.
//
// redlock/model/patterns.pml has a violation without each of these rules.

const (
	// startScanTime is how long a starting proxy looks for keys that its new patterns match. A later scan
	// reports those that it has missed.
	startScanTime = 5 * time.Second
	// unlistedWait is how long a starting proxy waits for proxies that the backend does not list.
	unlistedWait = time.Second
	// noticeTime is how long a proxy may need to learn the run ID of a backend that has restarted.
	noticeTime = 2 * time.Second
	// pendingScanPace is shorter than scanPace, because clients get errors until the next scan.
	pendingScanPace = 4
)

// BeginAddition makes the patterns pending that the serving proxies do not have in force. Its error
// says why this proxy's patterns need a migration instead. It needs [Moves.Join].
func (m *Moves) BeginAddition(ctx context.Context, serving []roster.Peer) error {
	siblings, _, err := m.beginRollout(answersAwaited)
	if err != nil {
		return err
	}
	for _, peer := range serving {
		if !slices.ContainsFunc(siblings, func(r data.Routing) bool { return r.Digest() == peer.Digest }) {
			return errors.New("it does not answer through the masters")
		}
	}
	if err := m.addPatterns(siblings); err != nil {
		return err
	}
	own := m.Routing().Digest()
	if slices.ContainsFunc(serving, func(p roster.Peer) bool { return p.Digest == own }) {
		return nil // the rollout is under way, and a key that has appeared since must not stop it
	}
	ctx, cancel := context.WithTimeout(ctx, startScanTime)
	defer cancel()
	switch keys, err := m.PendingKeys(ctx); {
	case keys != "":
		return fmt.Errorf("the added patterns match keys on the data backend (%s)", keys)
	case err != nil && ctx.Err() == nil:
		return fmt.Errorf("the data backend cannot be scanned for keys that match the added patterns: %w", err)
	}
	return nil
}

// BeginUnlistedAddition is [Moves.BeginAddition] for a proxy to which the backend lists no other, as
// just after its restart. If its patterns are no addition, it starts with them. It reports whether every
// proxy has answered.
func (m *Moves) BeginUnlistedAddition(ctx context.Context) (complete bool) {
	siblings, complete, _ := m.beginRollout(unlistedWait) // the data backend must not depend on the masters
	own := m.Routing()
	elsewhere := func(r data.Routing) bool { return !own.SharesBackend(r) }
	if slices.ContainsFunc(siblings, func(r data.Routing) bool { return elsewhere(r) && r.Digest() != own.Digest() }) {
		// Either it has not noticed the restart yet, or the address leads to another server on its host.
		_ = wait.Sleep(ctx, noticeTime) // if it ends early, so does the proxy
		siblings, complete, _ = m.beginRollout(unlistedWait)
		siblings = slices.DeleteFunc(siblings, elsewhere)
	}
	_ = m.addPatterns(siblings)
	return complete
}

// beginRollout begins to follow the application's other proxies, and returns their routings.
func (m *Moves) beginRollout(patience time.Duration) (routings []data.Routing, complete bool, err error) {
	p := m.peers.Load()
	r := &rollout{seen: map[process]bool{p.self: false}}
	p.rollout.Store(r)
	siblings, complete, err := p.askSiblings(patience)
	for _, sibling := range siblings {
		routings = append(routings, sibling.Routing)
		for _, awaited := range sibling.Awaited { // it may have disappeared before this proxy started
			r.await(awaited)
		}
	}
	return routings, complete, err
}

// addPatterns makes the patterns pending that are not in force on all of some proxies.
func (m *Moves) addPatterns(others []data.Routing) error {
	own := m.Routing()
	previous := own
	for _, other := range others {
		if !own.Includes(other) { // a pending pattern counts, because a proxy that has stopped may have activated it
			return errors.New("this proxy removes a pattern or changes --data-keys")
		}
		missing := previous.PatternsBeyond(other.InForce())
		previous.LockKeys = slices.DeleteFunc(slices.Clone(previous.LockKeys), func(p string) bool { return slices.Contains(missing, p) })
	}
	switch {
	case previous.Digest() == own.Digest():
	case len(previous.LockKeys) == 0: // a scan can miss short locks, and all of them would fail
		return errors.New("it has no lock patterns yet")
	default:
		m.AddPatterns(previous.LockKeys)
	}
	return nil
}

// obstacle is why patterns are still pending.
type obstacle struct {
	Hazard
	keys string // the pending keys on the backend, see [data.Left]
}

func newObstacle(problem, action string) *obstacle { return &obstacle{Hazard: Hazard{problem, action}} }

var (
	scanUnderWay      = newObstacle("The proxy is checking that the data backend has none of them.", "Wait for the check to end before you restart another proxy.")
	unfinishedRollout = newObstacle("Another proxy has different patterns.",
		"Restart the other proxies with the same patterns, or remove the new ones here. If they serve different applications, set --application.")
	keysOnBackend = Hazard{"The data backend has such keys.",
		"Wait until they expire, revert the rollout while an old proxy runs, or run REDLOCK MOVE DATA CARRY and then REDLOCK MOVE MASTERS CARRY."}
	silentProxy = newObstacle("Another proxy does not answer through the masters.",
		"Restore or stop that proxy. A failed host counts until the masters close its connections.")
)

func backendObstacle(err error) *obstacle {
	return newObstacle(fmt.Sprintf("The data backend cannot be checked: %v.", err), finding.RestoreBackend)
}

// completeAddition activates the pending patterns as soon as that is safe.
func (m *Moves) completeAddition(ctx context.Context, log *slog.Logger) {
	if p := m.peers.Load(); p != nil {
		defer p.rollout.Store(nil)
	}
	for a := (addition{Moves: m}); m.HasPendingPatterns() && ctx.Err() == nil; {
		if found, pause := a.findObstacle(ctx); found != nil {
			m.findings.obstacle.Store(found)
			dial.Pause(ctx, pause)
			continue
		}
		added := pendingPatterns(m.Routing())
		m.ActivatePatterns()
		log.Info("the added --lock-keys are active", "patterns", added)
	}
}

// addition is the state of [Moves.completeAddition].
type addition struct {
	*Moves
	freeUntil time.Time // when to scan again during the rollout, after a scan has found no pending key
}

// findObstacle returns nil if the patterns may become active, and otherwise when to check again. It also scans
// before the rollout is complete, so that the operator learns of a key while the rollout can be reverted.
func (a *addition) findObstacle(ctx context.Context) (found *obstacle, pause time.Duration) {
	if t := a.Present(); t != nil && t.Place() == membership.OnData { // REDLOCK MOVE MASTERS compares the patterns
		return nil, 0
	}
	otherPatterns := a.findOtherPatterns(ctx)
	begun := time.Now()
	if begun.Before(a.freeUntil) {
		if otherPatterns != nil {
			return otherPatterns, recheckInterval
		}
		a.findings.obstacle.Store(scanUnderWay)
	}
	keys, err := a.PendingKeys(ctx)
	switch took := time.Since(begun); {
	case err != nil:
		found, pause = backendObstacle(err), rescanSoon
	case keys != "":
		found, pause = &obstacle{keysOnBackend, keys}, max(rescanSoon, pendingScanPace*took)
	default:
		a.freeUntil = time.Now().Add(max(rescanSoon, scanPace*took))
		return otherPatterns, recheckInterval
	}
	a.freeUntil = time.Time{}
	return found, pause
}

// findOtherPatterns returns nil if every proxy of the application is known to have this one's patterns.
func (m *Moves) findOtherPatterns(ctx context.Context) *obstacle {
	p, own := m.peers.Load(), m.Routing().Digest()
	siblings, complete, _ := p.askSiblings(answersAwaited) // an error leaves the answers incomplete
	if slices.ContainsFunc(siblings, func(i introduction) bool { return i.Digest() != own }) {
		return unfinishedRollout
	}
	if !complete {
		return silentProxy
	}
	serving, _, err := m.ListPeers(ctx)
	if _, denied := errors.AsType[*data.DeniedError](err); err != nil && !denied {
		return backendObstacle(err)
	}
	if slices.ContainsFunc(serving, func(p roster.Peer) bool { return p.Digest != own }) {
		return unfinishedRollout
	}
	if awaited := p.rollout.Load().awaited(); len(awaited) > 0 {
		return newObstacle(fmt.Sprintf("The proxy %.100q had different patterns, and was killed or is cut off.", cmp.Or(awaited[0].Name, "unknown")),
			"Make sure that no proxy runs with other patterns, then run REDLOCK MOVE MASTERS on this proxy to confirm that.")
	}
	return nil
}

func pendingPatterns(r data.Routing) string { return strings.Join(r.PatternsBeyond(r.InForce()), ",") }

// pendingFinding returns the zero finding if no pattern is pending.
func (m *Moves) pendingFinding() health.Finding {
	if !m.HasPendingPatterns() {
		return health.Finding{}
	}
	found := cmp.Or(m.findings.obstacle.Load(), scanUnderWay)
	return health.Finding{
		Name: finding.LockKeysPending, Severity: health.Warning, Action: found.Action, State: found.Action,
		Problem: fmt.Sprintf("Commands on keys that match only the added --lock-keys %.200q fail for now. %s", pendingPatterns(m.Routing()), found.Problem),
	}
}

// pendingKeys is a sentence that names the keys of [Moves.pendingFinding], or empty. The finding names
// none, because INFO, /readyz and the log show it.
func (m *Moves) pendingKeys() string {
	if found := m.findings.obstacle.Load(); found != nil && found.keys != "" && m.HasPendingPatterns() {
		return " Keys on it that match the added patterns: " + found.keys + "."
	}
	return ""
}
