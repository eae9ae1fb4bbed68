//go:build linux

// Package stage runs what is tested: real masters, real proxies, and between
// each two of them a network of its own.
package stage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// Config is what to run.
type Config struct {
	Binary           string
	Masters, Proxies int
	Flags            []string             // of the proxies
	Durable          func(place int) bool // whether a master persists every write
	SlowDisk         bool                 // masters use Stage.Disk instead of their own clocks
	Monitor          bool                 // record what the masters execute, which slows them down
	Namespaces       bool                 // each proxy has a network of its own
	Restricted       bool                 // masters deny every optional command
	KeepWrites       bool                 // with Monitor: keep every write for [Master.Writes]

	// RoundTrips, by proxy and master, places the servers in zones and gives each master a [Gateway].
	RoundTrips [][]time.Duration
	Joining    int // with RoundTrips: how many of the last masters are not members yet
}

// Stage is what runs.
type Stage struct {
	Masters []*Master
	Proxies []*Proxy
	Disk    *harness.Disk // nil without Config.SlowDisk

	cfg  Config
	dir  string
	shim string

	mu      sync.Mutex
	servers int       // begun so far
	spares  []*Server // all of them
}

// Start starts everything, and waits until locks can be had.
func Start(cfg Config) (*Stage, error) {
	s := &Stage{cfg: cfg}
	if err := s.start(); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Stage) start() (err error) {
	if s.dir, err = os.MkdirTemp("", "redlock-torture"); err != nil {
		return err
	}
	if s.shim, err = harness.BuildClockShim(s.dir); err != nil {
		return err
	}
	if s.cfg.SlowDisk {
		if s.Disk, err = harness.NewDisk(s.dir); err != nil {
			return err
		}
	}
	for i := range s.cfg.Masters {
		m := &Master{Place: i, Durable: s.cfg.Durable(i), stage: s}
		if m.server, err = s.Spare(m.Durable); err != nil {
			return err
		}
		s.Masters = append(s.Masters, m)
		if s.cfg.RoundTrips != nil {
			if m.Gateway, err = newGateway(); err != nil {
				return err
			}
		}
	}
	return s.startProxies()
}

func (s *Stage) startProxies() error {
	if s.cfg.Joining > 0 {
		if err := s.bootstrap(s.cfg.Masters - s.cfg.Joining); err != nil {
			return err
		}
	}
	for i := range s.cfg.Proxies {
		p, err := s.newProxy(i, s.cfg.Masters)
		if err != nil {
			return err
		}
		s.Proxies = append(s.Proxies, p)
	}
	return nil
}

// Spare starts a server that no proxy knows of yet.
func (s *Stage) Spare(durable bool) (*Server, error) {
	s.mu.Lock()
	s.servers++
	number := s.servers
	s.mu.Unlock()
	dir := filepath.Join(s.dir, fmt.Sprintf("server%d", number))
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	clock, err := harness.NewClock(s.shim, dir+".clock")
	if err != nil {
		return nil, err
	}
	args := []string{"--repl-diskless-sync-delay", "0"}
	if durable {
		args = append(args, "--appendonly", "yes", "--appendfsync", "always")
	}
	if s.cfg.Restricted {
		args = append(args, harness.DenyOptionalCommands()...)
	}
	env := clock.Env()
	if s.Disk != nil {
		env = s.Disk.Env()
	}
	redis, err := harness.StartRedisWith(env, dir, args...)
	if err != nil {
		return nil, err
	}
	server := &Server{Redis: redis, Clock: clock, dir: dir, monitor: &monitor{keepWrites: s.cfg.KeepWrites}}
	if s.cfg.Monitor {
		go server.monitor.run(redis.Addr())
	}
	s.mu.Lock()
	s.spares = append(s.spares, server)
	s.mu.Unlock()
	return server, nil
}

// Close ends everything.
func (s *Stage) Close() error {
	var failed []error
	for _, p := range s.Proxies {
		failed = append(failed, p.close())
	}
	for _, m := range s.Masters {
		if m.Gateway != nil {
			m.Gateway.Refuse()
		}
	}
	for _, server := range s.spares {
		server.End()
		failed = append(failed, server.Clock.Close())
	}
	return errors.Join(append(failed, os.RemoveAll(s.dir))...)
}
