package sentinel

import (
	"cmp"
	"slices"
	"time"
)

// interval is the time between ticks. Silence is counted in ticks, so a proxy that
// was itself stalled does not conclude that its peers are down.
const interval = 250 * time.Millisecond

// Durations in ticks.
const (
	probeAfter    = 3 // of silence
	downAfter     = 7 // of silence
	takeOverAfter = 5 // proxies notice a shared outage at slightly different times
	reprobeEvery  = 4 // for peers that are down
)

const (
	maxPeers     = 1024
	maxDownPeers = 16
)

type peer struct {
	heartbeat
	silent int // ticks since the heartbeat
}

func (p peer) down() bool { return p.silent >= downAfter }

// election is one proxy's choice of the leader. It does no I/O and has no clock.
type election struct {
	self    heartbeat
	peers   []peer
	epoch   uint64 // the highest seen
	settled bool   // it has listened for long enough to know of any leader
	heardAt uint64 // self.Seq at the last heartbeat received, including its own
	ahead   int    // consecutive ticks for which it has served more than the leader
}

// hear records a heartbeat. Masters may deliver them late or more than once.
func (e *election) hear(h heartbeat) {
	i := slices.IndexFunc(e.peers, func(p peer) bool { return p.ID == h.ID })
	switch {
	case h.ID == e.self.ID:
	case i >= 0 && h.Seq > e.peers[i].Seq:
		e.peers[i] = peer{heartbeat: h}
	case i < 0 && len(e.peers) < maxPeers:
		e.peers = append(e.peers, peer{heartbeat: h})
	default:
		return
	}
	e.heardAt = e.self.Seq
	e.epoch = max(e.epoch, h.Epoch)
	e.settled = e.settled || h.Epoch > 0
}

// tick advances time, and updates the heartbeat in e.self.
func (e *election) tick(serves Service) {
	e.self.Seq++
	e.self.Serves = serves
	e.settled = e.settled || e.self.Seq >= downAfter
	e.agePeers()
	leader := e.leader()
	if e.ahead++; serves <= leader.Serves || e.first(byService).ID != e.self.ID {
		e.ahead = 0
	}
	leads := leader.ID == e.self.ID
	if !leads {
		e.self.Epoch = 0
	}
	if e.self.Epoch == 0 && (leads || e.ahead >= takeOverAfter) && e.mayClaim() {
		e.epoch++
		e.self.Epoch = e.epoch
	}
}

// mayClaim is false for an isolated proxy, which would depose the leader on its return.
func (e *election) mayClaim() bool {
	return e.settled && !e.self.Draining && e.self.Seq-e.heardAt < probeAfter
}

// agePeers forgets down peers that were replaced at their address, and the oldest of too many.
func (e *election) agePeers() {
	slices.SortStableFunc(e.peers, func(a, b peer) int { return cmp.Compare(a.silent, b.silent) })
	taken := map[string]bool{e.self.Sentinel: true}
	kept, down := e.peers[:0], 0
	for _, p := range e.peers {
		if p.silent++; p.down() {
			if taken[p.Sentinel] || down == maxDownPeers {
				continue
			}
			down++
		}
		taken[p.Sentinel] = true
		kept = append(kept, p)
	}
	e.peers = kept
}

// overdue returns the peers to probe in this tick. A proxy with a quorum shares a
// master with every other such proxy, so it need not probe those that are down.
func (e *election) overdue() (list []heartbeat) {
	for _, p := range e.peers {
		reprobe := e.self.Serves&Locks == 0 && !p.Draining && p.silent%reprobeEvery == 0
		if p.silent >= probeAfter && (!p.down() || reprobe) {
			list = append(list, p.heartbeat)
		}
	}
	return list
}

func (e *election) leader() heartbeat { return e.first(byEpoch) }

// first returns the greatest of the live proxies. Draining ones come last.
func (e *election) first(compare func(a, b heartbeat) int) heartbeat {
	best := e.self
	for _, p := range e.peers {
		better := best.Draining
		if p.Draining == best.Draining {
			better = compare(p.heartbeat, best) > 0
		}
		if better && !p.down() {
			best = p.heartbeat
		}
	}
	return best
}

func byEpoch(a, b heartbeat) int { return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), byService(a, b)) }

func byService(a, b heartbeat) int {
	return cmp.Or(cmp.Compare(a.Serves, b.Serves), cmp.Compare(a.ID, b.ID))
}

// view is an immutable snapshot of an election.
type view struct {
	self, leader heartbeat
	others       []heartbeat // live and not draining, one per Sentinel address
	known        int         // other Sentinel addresses, including those that are down
}

func (e *election) view() *view {
	v := &view{self: e.self, leader: e.leader()}
	listed := map[string]bool{e.self.Sentinel: true}
	for _, p := range e.peers {
		if listed[p.Sentinel] {
			continue
		}
		if listed[p.Sentinel] = !p.down() && !p.Draining; listed[p.Sentinel] {
			v.others = append(v.others, p.heartbeat)
		}
	}
	v.known = len(listed) - 1
	return v
}
