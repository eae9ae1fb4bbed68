package moving

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/finding"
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
//  2. That stays so, because a proxy without the patterns starts only beside another that lacks them.
//  3. A scan of the backend then finds no pending key.
//
// redlock/model/patterns.pml has a violation without each of these rules.

// startScanTime is how long a starting proxy looks for keys that its new patterns match. If it misses
// them, they only stay pending.
const startScanTime = 5 * time.Second

// pendingScanPace is shorter than scanPace, because clients get errors until the next scan.
const pendingScanPace = 4

// BeginAddition makes the patterns pending that the serving proxies do not have in force. Its error
// says why this proxy's patterns need a migration instead. It needs [Moves.Join].
func (m *Moves) BeginAddition(ctx context.Context, serving []roster.Peer) error {
	previous, err := m.previousPatterns(serving)
	own := m.Routing().Digest()
	if err != nil || own == previous.Digest() {
		return err
	}
	m.AddPatterns(previous.LockKeys)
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

// previousPatterns returns this proxy's routing with only the lock patterns that all others have in force.
func (m *Moves) previousPatterns(serving []roster.Peer) (data.Routing, error) {
	others, _, err := m.applicationRoutings()
	if err != nil {
		return data.Routing{}, err
	}
	for _, peer := range serving {
		if !slices.ContainsFunc(others, func(r data.Routing) bool { return r.Digest() == peer.Digest }) {
			return data.Routing{}, errors.New("it does not answer through the masters")
		}
	}
	own := m.Routing()
	previous := own
	for _, other := range others {
		if !own.Includes(other) { // a pending pattern counts, because a proxy that has stopped may have activated it
			return data.Routing{}, errors.New("this proxy removes a pattern or changes --data-keys")
		}
		missing := previous.PatternsBeyond(other.InForce())
		previous.LockKeys = slices.DeleteFunc(slices.Clone(previous.LockKeys), func(p string) bool { return slices.Contains(missing, p) })
	}
	if len(previous.LockKeys) == 0 && len(own.LockKeys) > 0 { // a scan can miss short locks, and all of them would fail
		return data.Routing{}, errors.New("it has no lock patterns yet")
	}
	return previous, nil
}

// applicationRoutings returns those of the application's other proxies, and whether every proxy has answered.
func (m *Moves) applicationRoutings() (routings []data.Routing, complete bool, err error) {
	answers, complete, err := m.peers.Load().ask()
	own := m.Routing().Application
	for _, answer := range answers {
		if answer.Application == own {
			routings = append(routings, answer.Routing)
		}
	}
	return routings, complete, err
}

// obstacle is why patterns are still pending.
type obstacle struct {
	Hazard
	keys string // the pending keys on the backend, see [data.Left]
}

var (
	unfinishedRollout = &obstacle{Hazard: Hazard{"Another proxy has different patterns.",
		"Restart the other proxies with the same patterns, or remove the new ones here. If they serve different applications, set --application."}}
	silentProxy = &obstacle{Hazard: Hazard{"Another proxy does not answer through the masters.",
		"Restore or stop that proxy. A failed host counts until the masters close its connections."}}
	scanUnderWay = &obstacle{Hazard: Hazard{"The proxy is checking that the data backend has none of them.", "Wait for the check to end."}}
)

func backendObstacle(err error) *obstacle {
	return &obstacle{Hazard: Hazard{fmt.Sprintf("The data backend cannot be checked: %v.", err), finding.RestoreBackend}}
}

// completeAddition activates the pending patterns as soon as that is safe.
func (m *Moves) completeAddition(ctx context.Context, log *slog.Logger) {
	for m.HasPendingPatterns() && ctx.Err() == nil {
		found, pause := m.findObstacle(ctx)
		if found != nil {
			m.findings.obstacle.Store(found)
			dial.Pause(ctx, pause)
			continue
		}
		added := pendingPatterns(m.Routing())
		m.ActivatePatterns()
		log.Info("the added --lock-keys are active", "patterns", added)
	}
}

// findObstacle returns nil if the pending patterns may become active, and otherwise when to check again.
func (m *Moves) findObstacle(ctx context.Context) (_ *obstacle, pause time.Duration) {
	if t := m.Present(); t != nil && t.Place() == membership.OnData { // REDLOCK MOVE MASTERS compares the patterns
		return nil, 0
	}
	if found := m.findOtherPatterns(ctx); found != nil {
		return found, recheckInterval
	}
	if last := m.findings.obstacle.Load(); last == unfinishedRollout || last == silentProxy {
		m.findings.obstacle.Store(scanUnderWay)
	}
	begun := time.Now()
	switch keys, err := m.PendingKeys(ctx); {
	case err != nil:
		return backendObstacle(err), rescanSoon
	case keys != "":
		return &obstacle{Hazard{"The data backend has such keys.",
			"Wait until they expire, or run REDLOCK MOVE DATA CARRY and then REDLOCK MOVE MASTERS CARRY."}, keys}, max(rescanSoon, time.Since(begun)*pendingScanPace)
	}
	return nil, 0
}

// findOtherPatterns returns nil if every proxy of the application is known to have this one's patterns.
func (m *Moves) findOtherPatterns(ctx context.Context) *obstacle {
	own := m.Routing().Digest()
	others, complete, _ := m.applicationRoutings() // an error leaves the answers incomplete
	if slices.ContainsFunc(others, func(r data.Routing) bool { return r.Digest() != own }) {
		return unfinishedRollout
	}
	if !complete {
		return silentProxy
	}
	serving, err := m.ServingPeers(ctx)
	if err != nil {
		return backendObstacle(err)
	}
	if slices.ContainsFunc(serving, func(p roster.Peer) bool { return p.Digest != own }) {
		return unfinishedRollout
	}
	return nil
}

func pendingPatterns(r data.Routing) string { return strings.Join(r.PatternsBeyond(r.InForce()), ",") }

// pendingFinding returns the zero finding if no pattern is pending.
func (m *Moves) pendingFinding() health.Finding {
	found := m.findings.obstacle.Load()
	if found == nil || !m.HasPendingPatterns() {
		return health.Finding{}
	}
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
