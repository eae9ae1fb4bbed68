//go:build linux

package fault

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

// These faults hit the first proxy under clients that have to notice them by themselves.

const (
	// absence lets every client time out and lock again before the proxy returns.
	absence = 4500 * time.Millisecond
	// retransmission is how long after a cut the clients' commands begin to arrive.
	retransmission = 300 * time.Millisecond
	// drainTime is the default of a proxy with a Sentinel port.
	drainTime = 5 * time.Second
	// exitTimeout bounds the end of a drained proxy on a busy machine.
	exitTimeout = 20 * time.Second
)

// cutProxyFromMasters leaves the proxy running, so it accepts commands that it cannot finish.
func cutProxyFromMasters(s *Site) error {
	s.cutOffProxy(func() {})
	return nil
}

// cutProxyFromAll also cuts the clients' link. What they send meanwhile reaches the proxy
// after it has its masters again, as when TCP retransmits.
func cutProxyFromAll(s *Site) error {
	cut := ledger.ClientCut{Proxy: 0}
	s.cutOffProxy(func() {
		cut.From = s.Ledger.Now()
		s.Entrance.Delay(absence + retransmission)
	})
	s.Entrance.Delay(0)
	cut.To = s.Ledger.Now()
	s.ClientCuts = append(s.ClientCuts, cut)
	time.Sleep(retransmission)
	return nil
}

// cutOffProxy holds back the first proxy's traffic with all masters, and calls also at that moment.
func (s *Site) cutOffProxy(also func()) {
	s.aimAtProxy()
	s.Events("proxy 1 is cut off")
	s.FailedProxies = append(s.FailedProxies, 0)
	var resumes []func()
	s.Clients.Pause(0, func() {
		also()
		for _, m := range s.Stage.Masters {
			resumes = append(resumes, m.Gateway.Hold(0))
		}
	})
	time.Sleep(absence)
	s.Events("the links return")
	s.Clients.Restore(0)
	for _, resume := range resumes {
		resume()
	}
}

func drainProxy(s *Site) error {
	s.Events("proxy 1 drains")
	s.Clients.Drain(0)
	process := s.Stage.Proxies[0].Process()
	process.Signal(syscall.SIGTERM)
	if code, err := process.Wait(drainTime + exitTimeout); err != nil || code != 0 {
		return errors.Join(fmt.Errorf("proxy 1 did not stop cleanly: exit code %d", code), err)
	}
	time.Sleep(time.Second) // clients that connect for each command move only when they are refused
	return s.restartProxy()
}
