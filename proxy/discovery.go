package proxy

import (
	"cmp"
	"context"
	"sync"

	"redlock-proxy/proxy/internal/discovery"
)

// startDiscovery serves the ports that direct clients to other proxies, until stop is called.
func (s *Server) startDiscovery(ports *Ports, failed chan<- error) (stop func()) {
	if ports.sentinel == nil {
		return func() {}
	}
	s.discovery = discovery.New(s.discoveryConfig())
	stopSentinel := s.startSentinel(ports.sentinel, failed)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { s.discovery.Run(ctx) })
	return func() {
		stopSentinel()
		cancel()
		running.Wait()
	}
}

func (s *Server) discoveryConfig() discovery.Config {
	c := &s.cfg
	m := discovery.Config{
		Name: c.Sentinel.masterName(), Quorum: c.Sentinel.Quorum,
		Masters: c.Locks.Bus(), Alone: c.EmbeddedMasters > 0, Serves: s.serves, Demoted: s.Part,
	}
	listening := cmp.Or(c.Listen, c.TLSListen)
	if c.Sentinel.TLS {
		m.TLS, listening = c.TLS, c.TLSListen
	}
	m.Addr = s.announced(c.Sentinel.Announce, listening, listening == c.Listen)
	host, _ := discovery.Split(m.Addr)
	m.SentinelAddr = cmp.Or(c.Sentinel.AnnounceSentinel, discovery.Announced(c.Sentinel.Listen, func() string { return host }))
	return m
}

// announced is the address to give out for a port that serves keys.
func (s *Server) announced(configured, listening string, plaintext bool) string {
	if configured != "" {
		return configured
	}
	return discovery.Announced(listening, func() string { return s.ownHost(plaintext) })
}

// ownHost is the host to announce for a port that listens on every interface.
func (s *Server) ownHost(plaintext bool) string {
	if plaintext && s.isProtected() {
		return "127.0.0.1" // any other address would be denied
	}
	var masters []string
	if s.cfg.EmbeddedMasters == 0 {
		for _, m := range s.cfg.Locks.Report() {
			masters = append(masters, m.Name)
		}
	}
	return discovery.OwnHost(s.ctx, masters)
}

func (s *Server) serves() (service discovery.Service) {
	if s.cfg.Locks.Health().Ready {
		service |= discovery.Locks
	}
	if s.data != nil {
		if _, up := s.data.State(); up {
			service |= discovery.Data
		}
	}
	return service
}
