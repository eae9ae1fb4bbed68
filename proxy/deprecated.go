package proxy

import (
	"context"
	"crypto/tls"
	"net/http"
	"sync/atomic"

	"redlock-proxy/proxy/acl"
	"redlock-proxy/proxy/admin"
	"redlock-proxy/proxy/healthcheck"
	"redlock-proxy/proxy/reload"
	"redlock-proxy/proxy/status"
	"redlock-proxy/redlock/pubsub"
)

// This file keeps the names of release 9b7504e. CHANGELOG.md lists those that
// could not be kept.

// ACLFaults lists the errors in an ACL file.
//
// Deprecated: Use [acl.Faults].
type ACLFaults = acl.Faults

// Reloadable is a setting that can be reloaded.
//
// Deprecated: Use [reload.Source].
type Reloadable = reload.Source

// StatusServer serves the status page, metrics and health checks.
//
// Deprecated: Use [status.Server].
type StatusServer = status.Server

// NewStatusServer returns a status server for s.
//
// Deprecated: Set [Config.StatusAddr] and use [Listen] and [Run].
func NewStatusServer(s *Server) *StatusServer { return s.statusServer() }

// Healthcheck returns nil if the proxy at address answers PING.
//
// Deprecated: Use [healthcheck.Ask].
func Healthcheck(ctx context.Context, address string, config *tls.Config, user, password string) error {
	return healthcheck.Ask(ctx, address, config, user, password)
}

// Metrics exposes the metrics of the server whose [Config.Metrics] it is.
//
// Deprecated: Set [Config.StatusAddr] and use [Listen] and [Run].
type Metrics struct {
	handler atomic.Pointer[http.Handler]
}

// NewMetrics returns metrics that show the state of locks until [NewServer] attaches them to
// a server.
//
// Deprecated: Set [Config.StatusAddr] and use [Listen] and [Run].
func NewMetrics(version string, locks Locks) *Metrics {
	c := status.Config{Version: version, Commands: admin.Names()}
	if locks != nil {
		c.Locks = localBus{locks}
	}
	m := &Metrics{}
	m.attach(status.New(c))
	return m
}

// Handler serves the metrics in the Prometheus text format.
func (m *Metrics) Handler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		(*m.handler.Load()).ServeHTTP(w, r)
	})
}

// attach makes m, which may be nil, show the metrics of j.
func (m *Metrics) attach(j *status.Journal) {
	if m != nil {
		h := j.Handler()
		m.handler.Store(&h)
	}
}

// localBus keeps a placeholder journal from taking over the subscriptions of a server's.
type localBus struct{ Locks }

func (localBus) Bus() *pubsub.Bus { return pubsub.Local() }
