package masters

import (
	"slices"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
)

// This file lets proxies of release 0.12.0 serve beside those of this release.

// oldPeers are the slots whose proxies stand for release 0.12.0. They neither leave nor heed traces.
type oldPeers []int

// oldPeersOf gives one random schedule in 13 such a peer, if it has a second proxy. Other choices use other moduli.
func oldPeersOf(seed uint64) oldPeers {
	if seed%13 == 3 {
		return oldPeers{1}
	}
	return nil
}

// disabledRules returns the rules that the proxy does not follow.
func (p *simProxy) disabledRules() rules.Off {
	off := p.s.cfg.off
	off.Traced = off.Traced || slices.Contains(p.s.cfg.old, p.slot)
	return off
}

// predatesTraces reports whether the sender of a call is a proxy of an earlier release. Those of
// 0.11.0 are the only ones that send a call without a trace during an upgrade from format 3.
func (g *simMessage) predatesTraces() bool {
	followsFormat3 := g.link.s.cfg.format == upgrading && g.call.TraceOp == redlock.Untraced
	return g.link.proxy.disabledRules().Traced || followsFormat3
}

// mayLeaveNoTrace reports whether a release of a grant need not leave a trace at a key. A release of
// several keys has one only for the first that it deletes, and only if it names all their grants.
func (g *simMessage) mayLeaveNoTrace(key string) bool {
	if len(g.call.Table.And) == 0 {
		return g.predatesTraces()
	}
	traced, _ := g.call.TracedGrant()
	return g.call.TraceOp == redlock.Untraced || string(traced) != key
}

// mayEvadeTrace reports whether a known limit lets a copy reach a master after its release there:
// the release has left no trace, the master has lost data since, or the sender ignores traces.
func (g *simMessage) mayEvadeTrace(release *simMessage) bool {
	lostTrace := g.link.master.lostTracesAt >= release.at
	return release.mayLeaveNoTrace(string(g.call.Table.Key)) || lostTrace || g.predatesTraces()
}
