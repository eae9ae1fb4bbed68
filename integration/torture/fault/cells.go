//go:build linux

package fault

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/torture/ledger"
)

const (
	outageLength  = 7 * time.Second // outlasts a lease
	distantLength = 4 * time.Second
	quickRestart  = 500 * time.Millisecond
	operatorDelay = 2 * time.Second
	slowRoundTrip = 200 * time.Millisecond
	newcomer      = 3 // the master that joins
)

// Cell is a single fault or maintenance operation, with the servers that it needs.
type Cell struct {
	Name    string
	Masters int // including those that join or leave
	Joining int
	Durable bool
	Direct  bool // a control: clients use the servers without a proxy
	Waiters bool // only the workloads with waiters run

	// Failover replaces the load with clients that are not told about the fault, and time out.
	Failover bool
	Relayed  bool     // clients reach the first proxy through [Site.Entrance]
	Flags    []string // of the proxies

	Consensus bool // only locks that match --consensus-keys survive it

	leaving int
	run     func(*Site) error
}

// MustFail reports whether the cell is the control whose servers share nothing.
func (c Cell) MustFail() bool { return c.Direct && c.Masters > 1 }

// Cells returns all cells.
func Cells() []Cell {
	return []Cell{
		{Name: "redis", Masters: 1, Direct: true, run: idle(outageLength)},
		{Name: "two-redises", Masters: 2, Direct: true, run: idle(0)},
		{Name: "none", Masters: 3, run: idle(outageLength)},
		{Name: "distant", Masters: 3, Waiters: true, run: delayAllMasters},
		{Name: "kill", Masters: 3, run: killFor(outageLength)},
		{Name: "empty-restart", Masters: 3, run: killFor(quickRestart)},
		{Name: "durable-restart", Masters: 3, Durable: true, run: killFor(quickRestart)},
		{Name: "sigstop", Masters: 3, run: pauseMaster},
		{Name: "read-only", Masters: 3, run: demoteMaster},
		{Name: "misconf", Masters: 3, run: failSnapshot},
		{Name: "full", Masters: 3, run: fillMaster},
		{Name: "slow", Masters: 3, run: delayMaster},
		{Name: "cut-link", Masters: 3, run: cutLink},
		{Name: "flapping", Masters: 3, run: flapLinks},
		{Name: "host", Masters: 3, run: powerOffHost},
		{Name: "zones-cut", Masters: 3, Consensus: true, run: cutZones},
		{Name: "zone-isolated", Masters: 3, Consensus: true, run: isolateZone},
		{Name: "proxy-killed", Masters: 3, run: killProxyFor(outageLength)},
		{Name: "proxy-paused", Masters: 3, run: pauseProxyFor(outageLength)},
		{Name: "failover-kill", Masters: 3, Failover: true, run: killProxyFor(absence)},
		{Name: "failover-pause", Masters: 3, Failover: true, run: pauseProxyFor(absence)},
		{Name: "failover-cut", Masters: 3, Failover: true, run: cutProxyFromMasters},
		{Name: "failover-host", Masters: 3, Failover: true, Relayed: true, run: cutProxyFromAll},
		{Name: "failover-drain", Masters: 3, Failover: true, Flags: []string{"--drain-time", drainTime.String()}, run: drainProxy},
		{Name: "rolling-restart", Masters: 3, run: restartInTurn},
		{Name: "add", Masters: 4, Joining: 1, run: addMaster},
		{Name: "replace-live", Masters: 4, Joining: 1, leaving: 1, run: replaceLiveMaster},
		{Name: "replace-dead", Masters: 4, Joining: 1, leaving: 1, run: replaceDeadMaster},
		{Name: "remove", Masters: 4, leaving: 1, run: removeMaster},
	}
}

func idle(length time.Duration) func(*Site) error {
	return func(*Site) error {
		time.Sleep(length)
		return nil
	}
}

func killFor(downtime time.Duration) func(*Site) error {
	return func(s *Site) error {
		end := time.After(outageLength)
		kill(s.aim())
		time.Sleep(downtime)
		err := errors.Join(s.start(s.victim()), s.Stage.AwaitVotes(len(s.Stage.Masters)))
		s.endOutages()
		<-end
		return err
	}
}

func pauseMaster(s *Site) error {
	s.aim().Server().Freeze()
	time.Sleep(outageLength)
	s.victim().Server().Thaw()
	return nil
}

// demoteMaster makes the victim a replica of a reserved port on which nothing listens.
func demoteMaster(s *Site) error {
	port, err := harness.FreePort()
	if err != nil {
		return err
	}
	return s.rejectWrites("READONLY", fmt.Sprint("REPLICAOF 127.0.0.1 ", port), "REPLICAOF NO ONE")
}

func failSnapshot(s *Site) error {
	server := s.victim().Server()
	if err := errors.Join(server.BlockSaving(), expect(server, "+OK", "CONFIG", "SET", "save", "3600 1")); err != nil {
		return err
	}
	return s.rejectWrites("MISCONF", "BGSAVE", "CONFIG SET save ") // the last argument is empty
}

func fillMaster(s *Site) error {
	return s.rejectWrites("OOM", "CONFIG SET maxmemory 1", "CONFIG SET maxmemory 0")
}

func delayMaster(s *Site) error {
	for _, network := range s.aim().Networks() {
		network.Delay(slowRoundTrip / 2)
	}
	time.Sleep(outageLength)
	s.victim().ResetDelays()
	return nil
}

// delayAllMasters makes a pop so long that its client can leave well before the reply.
func delayAllMasters(s *Site) error {
	s.Events("all masters are %v away", slowRoundTrip)
	for _, m := range s.Stage.Masters {
		defer m.ResetDelays()
		for _, network := range m.Networks() {
			network.Delay(slowRoundTrip / 2)
		}
	}
	s.Clients.Burst()
	time.Sleep(distantLength)
	return nil
}

func cutLink(s *Site) error {
	s.cut(outageLength, 0)
	return nil
}

func flapLinks(s *Site) error {
	var proxies []int
	for _, p := range s.Stage.Proxies {
		proxies = append(proxies, p.Number)
	}
	for _, millis := range []time.Duration{1500, 300, 2000, 800} {
		s.cut(millis*time.Millisecond, proxies...)
		time.Sleep(700 * time.Millisecond)
	}
	return nil
}

// powerOffHost fails a proxy and the master in its zone. The master falls silent, because
// a machine without power closes no connections.
func powerOffHost(s *Site) error {
	m := s.Stage.Masters[0]
	s.aimAtProxy()
	s.beginOutage(m)
	m.Server().Freeze()
	s.failProxy(syscall.SIGKILL)
	time.Sleep(outageLength)
	kill(m)
	return errors.Join(s.start(m), s.restartProxy())
}

// cutZones cuts the link between the first two zones. Each proxy still reaches a majority.
func cutZones(s *Site) error {
	s.Clients.Burst()
	defer s.divide(0, 1)()
	time.Sleep(outageLength)
	return nil
}

// isolateZone cuts the first zone off from the others. Its proxy keeps running without a majority,
// and what it has sent arrives when the links return.
func isolateZone(s *Site) error {
	s.aimAtProxy()
	s.FailedProxies = append(s.FailedProxies, 0)
	var rejoin func()
	s.Clients.Pause(0, func() { rejoin = s.divide(0, 1, 2) })
	time.Sleep(outageLength)
	rejoin()
	defer s.resumeProxy()
	return s.Stage.AwaitVotes(len(s.Stage.Masters))
}

func killProxyFor(downtime time.Duration) func(*Site) error {
	return func(s *Site) error {
		s.aimAtProxy()
		s.failProxy(syscall.SIGKILL)
		time.Sleep(downtime)
		return s.restartProxy()
	}
}

func pauseProxyFor(length time.Duration) func(*Site) error {
	return func(s *Site) error {
		s.aimAtProxy()
		s.failProxy(syscall.SIGSTOP)
		time.Sleep(length)
		s.Stage.Proxies[0].Thaw()
		s.resumeProxy()
		return nil
	}
}

func restartInTurn(s *Site) error {
	for _, m := range s.Stage.Masters {
		if err := s.Stage.AwaitOKToStop(s.Stage.Proxies[0]); err != nil {
			return err
		}
		s.endOutages()
		s.beginOutage(m)
		err := m.Server().Stop()
		m.Gateway.Refuse()
		time.Sleep(quickRestart)
		if err := errors.Join(err, s.start(m)); err != nil {
			return err
		}
	}
	return nil
}

func addMaster(s *Site) error {
	s.Outages = append(s.Outages, ledger.Outage{Master: newcomer, From: s.Ledger.Now()})
	err := errors.Join(s.change("ADD", newcomer), s.Stage.AwaitVotes(len(s.Stage.Masters)))
	s.endOutages()
	time.Sleep(outageLength)
	return err
}

func replaceLiveMaster(s *Site) error { return s.retire("REPLACE", s.Victim, newcomer) }

func removeMaster(s *Site) error { return s.retire("REMOVE", s.Victim) }

func replaceDeadMaster(s *Site) error {
	kill(s.aim())
	time.Sleep(operatorDelay)
	err := s.change("REPLACE", s.Victim, newcomer)
	time.Sleep(outageLength - operatorDelay)
	return err
}
