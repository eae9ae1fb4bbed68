// Package sentinel presents the proxies as Redis Sentinels that watch one master: the
// leader that package discovery chooses. It answers SENTINEL and publishes the events.
//
// Connections, authentication and subscriptions belong to package proxy.
package sentinel

import (
	"log/slog"

	"redlock-proxy/proxy/internal/discovery"
	"redlock-proxy/redlock/pubsub"
)

// Sentinel is safe for concurrent use.
type Sentinel struct {
	name    string // the master name that clients ask for
	monitor *discovery.Monitor
	events  *pubsub.Bus // reaches the subscribers on the Sentinel port
	log     *slog.Logger
}

// New returns a Sentinel that follows a monitor, which must not be running yet.
func New(name string, monitor *discovery.Monitor, events *pubsub.Bus, log *slog.Logger) *Sentinel {
	s := &Sentinel{name: name, monitor: monitor, events: events, log: log}
	monitor.Observe(s.publishChanges)
	return s
}
