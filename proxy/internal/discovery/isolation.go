package discovery

// A proxy that hears nothing is more likely cut off than the last survivor. Its peers probably still
// work, and clients probably still reach them.

// quorumLossAfter is ten seconds, in ticks. A proxy that has heard nothing for that long and still has
// a quorum is not cut off; the masters only fail to deliver heartbeats.
const quorumLossAfter = 40

// unheard returns the ticks for which no master has delivered a heartbeat, and no peer has answered a probe.
func (e *election) unheard() uint64 { return e.self.Seq - e.heardAt }

func (e *election) isolated() bool { return e.unheard() >= probeAfter }

// mayBeCutOffFrom reports whether a peer's silence says nothing about that peer.
func (e *election) mayBeCutOffFrom(p Peer) bool {
	switch {
	case !e.isolated():
		return false // a proxy that reaches one master is more likely the survivor of an outage
	case e.self.Serves == Data:
		return false // the clients of a working data backend need a proxy that is known to be alive
	case e.self.Serves&Locks != 0 && e.unheard() >= quorumLossAfter:
		return false
	}
	return p.wentSilentWhileServing()
}

// wentSilentWhileServing reports whether the peer last said that it serves locks, and is overdue but not down.
func (p Peer) wentSilentWhileServing() bool {
	served := p.Serves&Locks != 0 && !p.Draining
	return served && p.Silent >= probeAfter && !p.Down()
}

// successor returns the silent peer that has taken over if this proxy is cut off.
func (e *election) successor() (best Heartbeat, found bool) {
	for _, p := range e.peers {
		eligible := p.Sentinel != "" && p.wentSilentWhileServing()
		if eligible && (!found || byService(p.Heartbeat, best) > 0) {
			best, found = p.Heartbeat, true
		}
	}
	return best, found
}

// shouldYield reports whether a leader sends its clients to its successor. It begins when the peers have
// declared it down, and continues until it hears from the successor or declares that one down.
func (e *election) shouldYield() bool {
	_, hasSuccessor := e.successor()
	presumedReplaced := e.self.Serves == 0 && e.unheard() >= downAfter
	return hasSuccessor && (e.yields || presumedReplaced)
}

// named returns the proxy to which Sentinel clients are sent. An isolated leader cannot hear its
// successor's claim, so it guesses. The guess changes no epoch.
func (e *election) named() Heartbeat {
	if successor, found := e.successor(); found && e.yields {
		return successor
	}
	return e.leader()
}
