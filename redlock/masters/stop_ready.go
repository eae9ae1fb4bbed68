package masters

import (
	"context"
	"slices"
	"time"

	"redlock-proxy/redlock/membership"
)

// A Kubernetes readiness probe can ask only its own master, so proxies leave a mark in database 0
// of each. The mark is the master's run_id once the signal has said yes for that incarnation.
// It is "no" from the time that the master is missing or has restarted until the signal says
// yes again. Only that master is then unready, and the disruption budget protects the others.

const (
	// readyKey does not contain the quorum's name, which the probe does not know.
	readyKey = membership.OwnKeys + "}:ready"
	notReady = "no"

	// notReadyLife is how long "no" outlasts the last proxy.
	notReadyLife = 10 * time.Second
	// probePatience is how long the probe waits for a mark after the master has started.
	probePatience = time.Minute
)

// markReadiness keeps the marks up to date until ctx ends. What fails is repeated.
func (g signal) markReadiness(ctx context.Context) {
	s := g.root.reconciler
	for s.tasks.Sleep(ctx, verifyPeriod) == nil {
		if !g.root.finding.Load().used {
			continue // bootstrap needs empty masters
		}
		connected := slices.Collect(s.connected)
		blamed := g.blamed(ctx)
		// A mark takes many round trips. This ends because a silent master loses its connection.
		s.tasks.All(len(connected), func(i int) {
			_ = g.mark(ctx, connected[i], blamed.Has(connected[i].u.number))
		})
	}
}

// blamed returns the masters that are missing in any database.
func (g signal) blamed(ctx context.Context) (masters membership.Bitset) {
	others, _ := g.others(ctx) // an error makes confirm say no
	for _, v := range slices.Concat(others, []*verifier{g.root}) {
		masters |= v.finding.Load().blamed
	}
	return masters
}

func (g signal) mark(ctx context.Context, p peer, blamed bool) error {
	state, run := p.u.snapshot(), p.conn.facts.id.Run
	if !state.member && (state.record == nil || state.barred != membership.NoMember) {
		return nil // REDLOCK MASTERS ADD needs an empty master
	}
	old, err := p.IO().Note(ctx, readyKey)
	switch {
	case err != nil || old == run && !blamed:
		return err
	case !state.member:
		return markRemoved(ctx, p)
	case !blamed && g.confirm(ctx).OK:
		_, err = p.IO().SwapNote(ctx, readyKey, old, run, 0)
	default:
		_, err = p.IO().SwapNote(ctx, readyKey, old, notReady, notReadyLife.Milliseconds())
	}
	return err
}

// markRemoved makes a former member ready, unless it has just been flushed to be added again.
func markRemoved(ctx context.Context, p peer) error {
	record, err := p.IO().Note(ctx, membership.RecordKey(p.u.config.Name))
	if err != nil || record == "" {
		return err
	}
	return p.IO().SetNote(ctx, readyKey, p.conn.facts.id.Run, probePatience.Milliseconds())
}
