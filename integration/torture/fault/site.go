//go:build linux

package fault

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/torture/ledger"
	"redlock-proxy/integration/torture/stage"
)

// Clients is the load that a single fault interrupts.
type Clients interface {
	// Burst wakes waiters and starts every workload. It returns while their commands are in flight.
	Burst()
	// Release only wakes waiters. It returns when half of the releases have been answered.
	Release()
	// FailOver calls fail, and moves the proxy's clients to another proxy.
	FailOver(proxy int, fail func())
	// Pause is FailOver for a proxy that will continue. Its waiters stay connected.
	Pause(proxy int, pause func())
	// Drain is called before the proxy gets SIGTERM.
	Drain(proxy int)
	// Restore lets clients use the proxy again.
	Restore(proxy int)
}

// Site is the deployment in which a [Cell] runs.
type Site struct {
	Stage   *stage.Stage
	Clients Clients
	Ledger  *ledger.Ledger
	Victim  int // the master that fails
	Events  func(format string, args ...any)

	Entrance *harness.Relay // the clients' link to the first proxy, if the cell is Relayed

	// Timeline is set by Run. An outage lasts until all members vote again.
	ledger.Timeline
}

// Run injects the cell's fault, repairs it, and waits until all members vote.
func (s *Site) Run(c Cell) error {
	defer s.endOutages()
	if err := c.run(s); err != nil {
		return err
	}
	return s.Stage.AwaitVotes(c.Masters - c.leaving)
}

func (s *Site) victim() *stage.Master { return s.Stage.Masters[s.Victim] }

func (s *Site) beginOutage(m *stage.Master) {
	s.Events("master %d fails", m.Place+1)
	s.Outages = append(s.Outages, ledger.Outage{Master: m.Place, From: s.Ledger.Now()})
}

func (s *Site) endOutages() {
	for i, o := range s.Outages {
		if o.To == 0 {
			s.Events("the outage of master %d is over", o.Master+1)
			s.Outages[i].To = s.Ledger.Now()
		}
	}
}

// aim puts commands in flight, and returns the victim, which must fail at once.
func (s *Site) aim() *stage.Master {
	s.Clients.Burst()
	s.beginOutage(s.victim())
	return s.victim()
}

func kill(m *stage.Master) {
	m.Server().Kill()
	m.Gateway.Refuse()
}

func (s *Site) start(m *stage.Master) error {
	s.Events("master %d starts", m.Place+1)
	return errors.Join(m.Server().Start(), m.Gateway.Listen())
}

// aimAtProxy puts commands in flight just after releases were answered, so that their signals
// and messages may be in flight too.
func (s *Site) aimAtProxy() {
	s.Clients.Release()
	s.Clients.Burst()
}

// failProxy sends a signal to the first proxy.
func (s *Site) failProxy(signal syscall.Signal) {
	s.Events("proxy 1 is %v", signal)
	s.FailedProxies = append(s.FailedProxies, 0)
	send := func() { s.Stage.Proxies[0].Process().Signal(signal) }
	if signal == syscall.SIGSTOP {
		s.Clients.Pause(0, send)
		return
	}
	s.Clients.FailOver(0, func() {
		send()
		s.Deaths = append(s.Deaths, ledger.Death{Proxy: 0, At: s.Ledger.Now()})
	})
}

func (s *Site) restartProxy() error {
	s.Events("proxy 1 starts")
	if err := s.Stage.Proxies[0].Restart(func() {}); err != nil {
		return err
	}
	defer s.Clients.Restore(0)
	return s.Stage.AwaitVotes(len(s.Stage.Masters))
}

// resumeProxy lets clients use the first proxy again after a pause or a cut.
func (s *Site) resumeProxy() {
	s.Events("proxy 1 resumes")
	s.Clients.Restore(0)
}

// cut interrupts the links between some proxies and the victim.
func (s *Site) cut(length time.Duration, proxies ...int) {
	m := s.aim()
	for _, proxy := range proxies {
		resume := m.Gateway.Hold(proxy)
		defer resume()
	}
	time.Sleep(length)
	s.Events("the links return")
}

// divide cuts the links between a zone and some others. A zone has the master and the proxy of its number.
func (s *Site) divide(zone int, others ...int) (rejoin func()) {
	var resumes []func()
	hold := func(proxy, master int) {
		if proxy < len(s.Stage.Proxies) {
			s.Events("proxy %d loses its link to master %d", proxy+1, master+1)
			resumes = append(resumes, s.Stage.Masters[master].Gateway.Hold(proxy))
		}
	}
	for _, other := range others {
		hold(zone, other)
		hold(other, zone)
	}
	return func() {
		s.Events("the links return")
		for _, resume := range resumes {
			resume()
		}
	}
}

// rejectWrites makes the victim answer writes with an error code, between two commands.
func (s *Site) rejectWrites(code, begin, end string) error {
	server := s.aim().Server()
	if err := expect(server, "+", strings.Split(begin, " ")...); err != nil {
		return err
	}
	err := harness.Eventually(5*time.Second, func() error { return expect(server, "-"+code, "SET", "absent", "1", "XX") })
	time.Sleep(outageLength)
	return errors.Join(err, expect(server, "+OK", strings.Split(end, " ")...))
}

// change runs REDLOCK MASTERS.
func (s *Site) change(verb string, masters ...int) error {
	s.Events("REDLOCK MASTERS %s", verb)
	args := []string{"REDLOCK", "MASTERS", verb}
	for _, i := range masters {
		args = append(args, s.Stage.Masters[i].Gateway.Addr)
	}
	reply, err := harness.Do(s.Stage.Proxies[0].Addr, args...)
	if err == nil && strings.HasPrefix(reply, "-") {
		err = fmt.Errorf("REDLOCK MASTERS %s: %s", verb, reply)
	}
	return err
}

// retire takes the working victim out of the set as the manual describes, and then kills it.
func (s *Site) retire(verb string, masters ...int) error {
	if err := s.Stage.AwaitOKToStop(s.Stage.Proxies[0]); err != nil {
		return err
	}
	s.beginOutage(s.victim())
	if err := s.change(verb, masters...); err != nil {
		return err
	}
	s.Clients.Burst()
	kill(s.victim())
	time.Sleep(outageLength - operatorDelay)
	return nil
}
