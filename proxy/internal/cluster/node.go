package cluster

import (
	"log/slog"
	"slices"
	"sync/atomic"

	"redlock-proxy/proxy/internal/discovery"
)

// Node is this proxy as a member of the cluster. It is safe for concurrent use.
type Node struct {
	current atomic.Pointer[Map] // nil until the first update
	ready   chan struct{}
	log     *slog.Logger
}

// NewNode returns a node that has no map until [Node.Update] is called.
func NewNode(log *slog.Logger) *Node { return &Node{ready: make(chan struct{}), log: log} }

// Update is an observer for [discovery.Monitor.Observe].
func (n *Node) Update(_, v *discovery.View) {
	old := n.current.Load()
	m := newMap(old, v)
	n.current.Store(m)
	switch {
	case old == nil:
		n.log.Info("serving Cluster clients", "announce", m.self, "nodes", m.addresses())
		close(n.ready)
	case !slices.Equal(old.addresses(), m.addresses()):
		n.log.Info("directing Cluster clients to other proxies", "from", old.addresses(), "to", m.addresses())
	}
}

// Map returns the current map. After a start it waits, for up to two seconds, until the peers
// are known: a client that was shown only this proxy would forget the others.
func (n *Node) Map() *Map {
	<-n.ready
	return n.current.Load()
}

// IsLeftOut reports whether the map gives this proxy no slots.
func (n *Node) IsLeftOut() bool {
	m := n.current.Load()
	return m != nil && m.isLeftOut()
}
