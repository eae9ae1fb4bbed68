package sentinel

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/hex"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/redlock/pubsub"
)

// Config describes this proxy to a [Monitor].
type Config struct {
	Name         string // the master name that clients ask for
	Quorum       string // with Name, it selects the peers
	Addr         string // announced client port
	SentinelAddr string // announced Sentinel port

	TLS     func() *tls.Config // of the Sentinel port; nil: plaintext
	Masters *pubsub.Bus        // carries heartbeats
	Alone   bool               // the masters are embedded, so there are no peers
	Events  *pubsub.Bus        // reaches the subscribers on the Sentinel port
	Logger  *slog.Logger

	Serves func() Service
	// Demoted is called when this proxy's clients should move to a leader that serves more.
	Demoted func()
}

// Monitor runs the election. Its methods are safe for concurrent use.
type Monitor struct {
	cfg     Config
	topic   pubsub.Topic
	heard   chan heartbeat
	resign  chan struct{}
	settled chan struct{}
	view    atomic.Pointer[view]

	// Owned by Run.
	election election
	reported *view // what subscribers know; nil until the election has settled
	behind   int   // consecutive ticks for which the leader has served more
}

// New returns a monitor. It does nothing until [Monitor.Run] is called.
func New(c Config) *Monitor {
	m := &Monitor{
		cfg:     c,
		topic:   pubsub.Topic{Name: "redlock-proxy:sentinel:" + c.Quorum + ":" + c.Name, Shard: true},
		heard:   make(chan heartbeat, maxPeers),
		resign:  make(chan struct{}, 1),
		settled: make(chan struct{}),
	}
	var id [20]byte
	_, _ = rand.Read(id[:]) // never fails
	m.election.self = heartbeat{ID: hex.EncodeToString(id[:]), Addr: c.Addr, Sentinel: c.SentinelAddr, Token: rand.Text()}
	m.election.settled = c.Alone
	m.view.Store(m.election.view())
	return m
}

// Settled is closed once the monitor knows of any existing leader, within two seconds.
// Before that, it could send clients to the wrong proxy.
func (m *Monitor) Settled() <-chan struct{} { return m.settled }

// CanHandOver reports whether [Monitor.Resign] would change the leader.
func (m *Monitor) CanHandOver() bool {
	v := m.view.Load()
	return v.leader.ID == v.self.ID && len(v.others) > 0
}

// Resign tells the peers that this proxy is draining.
func (m *Monitor) Resign() {
	select {
	case m.resign <- struct{}{}:
	default:
	}
}

// Run exchanges heartbeats and publishes events until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	defer m.cfg.Masters.Subscribe(m.topic, m.receive).Close()
	var probes sync.WaitGroup
	defer probes.Wait()
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	m.beat()
	for {
		m.report()
		select {
		case <-ctx.Done():
			m.election.self.Draining = true
			m.beat()
			return
		case <-m.resign:
			m.election.self.Draining = true
			m.beat()
		case h := <-m.heard:
			m.election.hear(h)
		case <-ticker.C:
			m.beat()
			m.checkDemotion()
			for _, p := range m.election.overdue() {
				probes.Go(func() { m.probe(ctx, p) })
			}
		}
	}
}

func (m *Monitor) receive(message *pubsub.Message) {
	if h, ok := parseHeartbeat(message.Payload); ok {
		m.enqueue(h)
	}
}

// enqueue never blocks. The next heartbeat replaces one that is dropped.
func (m *Monitor) enqueue(h heartbeat) {
	select {
	case m.heard <- h:
	default:
	}
}

func (m *Monitor) beat() {
	m.election.tick(m.cfg.Serves())
	m.election.self.Certificate = fingerprint(m.certificate().Certificate...)
	m.cfg.Masters.Tell(m.topic.Name, encode(m.election.self), func(int64, error) {})
}

// checkDemotion moves the clients that ask for the leader only when they reconnect.
func (m *Monitor) checkDemotion() {
	if m.behind++; m.election.leader().Serves <= m.election.self.Serves {
		m.behind = 0
	}
	if m.behind == takeOverAfter {
		m.cfg.Demoted()
	}
}

// report shows the election to commands, and its changes to subscribers.
func (m *Monitor) report() {
	v := m.election.view()
	m.view.Store(v)
	switch {
	case !m.election.settled:
		return
	case m.reported == nil:
		m.cfg.Logger.Info("serving Sentinel clients", "name", m.cfg.Name, "sentinel", v.self.Sentinel, "announce", v.self.Addr, "leader", v.leader.Addr)
		close(m.settled)
	default:
		m.publishChanges(m.reported, v)
	}
	m.reported = v
}

func (m *Monitor) publishChanges(old, v *view) {
	if old.leader.Addr != v.leader.Addr {
		m.cfg.Logger.Info("directing Sentinel clients to another proxy", "from", old.leader.Addr, "to", v.leader.Addr)
		m.publish("+switch-master", m.cfg.Name, spaced(old.leader.Addr), spaced(v.leader.Addr))
	}
	for _, p := range v.others {
		if !slices.ContainsFunc(old.others, func(o heartbeat) bool { return o.Sentinel == p.Sentinel }) {
			m.publish("+sentinel", "sentinel", p.ID, spaced(p.Sentinel), "@", m.cfg.Name, spaced(v.leader.Addr))
		}
	}
}

func (m *Monitor) publish(channel string, words ...string) {
	m.cfg.Events.Publish(channel, strings.Join(words, " "), nil)
}

// spaced formats an address for an event.
func spaced(addr string) string {
	host, port := split(addr)
	return host + " " + port
}
