package masters

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/membership"
)

// Only a proxy that writes can measure a slow disk, so it leaves its objection to stopping a
// master for the others. Unlike a [note], that voids no comparison and changes no readiness mark.

func slowKey(quorum string) string { return membership.OwnKey(quorum, "slow") }

// objection says that the quorum would depend on a slow member if a fast one stopped.
type objection struct {
	Masters []string `json:"masters"` // the slow ones
	Reason  string   `json:"reason"`
}

// objection returns the zero value if a quorum of fast members would remain.
func (s slowness) objection() objection {
	slow, clause := s.tooSlow()
	if len(slow) == 0 || len(s.members)-len(slow) > s.need {
		return objection{}
	}
	return objection{slow, clause}
}

// apply adds the objection to the answer about the masters' data. A slow master soon misses
// writes, and is still safe to stop if it is the only suspect.
func (o objection) apply(stop health.Stop, suspects []string) health.Stop {
	if o.Reason == "" {
		return stop
	}
	safe := o.Masters
	if !stop.OK {
		o.Reason, safe = stop.Reason+"; "+o.Reason, nil
		if len(suspects) == 1 && slices.Contains(o.Masters, suspects[0]) {
			safe = suspects
		}
	}
	if len(safe) > 0 {
		o.Reason += "; only " + strings.Join(safe, " or ") + " is safe to stop"
	}
	return health.Stop{Reason: o.Reason}
}

// reportSlowness shares this proxy's objection until ctx ends.
func (c *Cluster) reportSlowness(ctx context.Context, root *verifier) {
	for root.reconciler.tasks.Sleep(ctx, latencyPeriod) == nil {
		root.shareObjection(ctx, c.slowness().objection())
	}
}

// shareObjection writes to one fast member. A write to a slow one would make it slower.
func (v *verifier) shareObjection(ctx context.Context, o objection) {
	peers, _ := v.reconciler.voting()
	fast := slices.IndexFunc(peers, func(p peer) bool { return !slices.Contains(o.Masters, p.Name()) })
	if o.Reason == "" || fast < 0 {
		return
	}
	o.Reason += ", says the proxy on " + v.host
	text, _ := json.Marshal(o) // strings cannot fail
	// The next period repeats a failed write.
	_ = peers[fast].IO().SetNote(ctx, slowKey(v.reconciler.config.Name), string(text), noteLife.Milliseconds())
}

// sharedObjection returns any proxy's objection. It leaves silent members to [verifier.confirm].
func (v *verifier) sharedObjection(ctx context.Context) (o objection) {
	peers, _ := v.reconciler.voting()
	texts := make([]string, len(peers))
	v.reconciler.eachPeer(ctx, peers, func(ctx context.Context, i int) (err error) {
		texts[i], err = peers[i].IO().Note(ctx, slowKey(v.reconciler.config.Name))
		return err
	})
	if json.Unmarshal([]byte(cmp.Or(texts...)), &o) != nil {
		return objection{}
	}
	return o
}

// suspects returns the masters that may lack locks: those that do not vote, whose replies do not
// count, or that were missing at any time since the last comparison.
func (c *Cluster) suspects() (names []string) {
	databases := c.inUse()
	for i, addr := range c.cfg.Masters {
		if slices.ContainsFunc(databases[:], func(d *database) bool { return d != nil && d.verifier.suspects(i) }) {
			names = append(names, addr.Address)
		}
	}
	return names
}

func (v *verifier) suspects(master int) bool {
	state, last := v.reconciler.ups[master].snapshot(), v.finding.Load()
	if !last.used || !state.member {
		return false
	}
	return !state.votes || state.uncounted || !last.steady.Has(master)
}
