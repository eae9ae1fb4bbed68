package moving

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"redlock-proxy/internal/wait"
	"redlock-proxy/proxy/internal/migrate/roster"
	"redlock-proxy/redlock/membership"
)

// A rolling restart may add patterns to --lock-keys while the locks are on the masters. The new keys are
// pending (see [data.Redis.IsPending]) until no proxy can grant them on the backend, and none exists there:
//
//  1. Every proxy of the application has the same patterns. Both the masters and the backend must show
//     that, because a proxy can lose its connections to either and go on serving.
//  2. Each proxy that had other patterns has said that it stops, because it can also lose both; see [rollout].
//  3. That stays so, because a proxy without the patterns starts only beside another that lacks them.
//  4. A scan of the backend then finds no pending key, so a rollout that meets one can still be reverted.
//  5. The masters store the patterns; see stored_patterns.go.
//
// redlock/model/patterns.pml models these rules.

const (
	// startScanTime is how long a starting proxy looks for keys that its new patterns match. A later scan
	// reports those that it has missed.
	startScanTime = 5 * time.Second
	// unlistedWait is how long a starting proxy waits for proxies that the backend does not list.
	unlistedWait = time.Second
)

// BeginAddition makes the patterns pending that the serving proxies do not have in force. Its error
// says why this proxy's patterns need a migration instead. It needs [Moves.Join].
func (m *Moves) BeginAddition(ctx context.Context, serving []roster.Peer) error {
	siblings, _, err := m.beginRollout(answersAwaited)
	if err != nil {
		return err
	}
	for _, peer := range serving {
		if !slices.ContainsFunc(siblings, func(i introduction) bool { return i.Digest() == peer.Digest }) {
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
	for _, sibling := range siblings { // a scan can miss a short lock
		if i := slices.IndexFunc(sibling.InUse, func(key string) bool { return m.IsPending([]byte(key)) }); i >= 0 {
			return fmt.Errorf("a client has just locked %.100q on the data backend, and the added patterns match it", sibling.InUse[i])
		}
	}
	ctx, cancel := context.WithTimeout(ctx, startScanTime)
	defer cancel()
	switch keys, err := m.DescribeKeys(ctx, m.IsPending); {
	case keys != "":
		return fmt.Errorf("the added patterns match keys on the data backend (%s)", keys)
	case err != nil && ctx.Err() == nil:
		return fmt.Errorf("the data backend cannot be scanned for keys that match the added patterns: %w", err)
	}
	return nil
}

// BeginUnlistedAddition is [Moves.BeginAddition] for a proxy to which the backend lists no other, as just
// after its restart. It compares only with proxies of release 0.12.0, because the stored patterns stand for
// the others. It reports whether every proxy has answered.
func (m *Moves) BeginUnlistedAddition() (complete bool, err error) {
	siblings, complete, _ := m.beginRollout(unlistedWait) // the data backend must not depend on the masters
	siblings = slices.DeleteFunc(siblings, func(i introduction) bool { return i.StoresPatterns })
	if hasOlderTwin(m.Routing(), siblings) { // as beside a listed proxy, patterns that are in force need no rollout
		return complete, nil
	}
	return complete, m.addPatterns(siblings)
}

// AwaitPhase returns the phase, whether or not this proxy may serve by it.
func (m *Moves) AwaitPhase(ctx context.Context) (membership.Phase, error) {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	for {
		if phase, _, known := m.locks.Phase(); known {
			return phase, nil
		}
		if wait.Sleep(ctx, glance/4) != nil {
			return 0, ErrNoPhase
		}
	}
}

// beginRollout begins to follow the application's other proxies, and returns their answers.
func (m *Moves) beginRollout(patience time.Duration) (siblings []introduction, complete bool, err error) {
	p := m.peers.Load()
	p.rollout.CompareAndSwap(nil, &rollout{seen: map[process]bool{p.self: false}})
	r := p.rollout.Load()
	siblings, complete, err = p.askSiblings(patience)
	for _, sibling := range siblings {
		for _, awaited := range sibling.Awaited { // it may have disappeared before this proxy started
			r.await(awaited)
		}
	}
	return siblings, complete, err
}

// addPatterns makes the patterns pending that are not in force on all of some proxies.
func (m *Moves) addPatterns(others []introduction) error {
	own := m.Routing()
	previous := own.InForce()
	for _, other := range others {
		if !own.Includes(other.Routing) { // a pending pattern counts, because a proxy that has stopped may have activated it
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
