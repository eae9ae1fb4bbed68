//go:build linux

package stage

import (
	"errors"
	"syscall"
)

// enterZone routes a proxy through the gateways. It returns the masters' addresses, and the
// flags that identify the proxy.
func (s *Stage) enterZone(p *Proxy) (addrs, flags []string) {
	for i, m := range s.Masters {
		p.Networks[i].Delay(s.cfg.RoundTrips[p.Number][i] / 2)
		m.Gateway.addRoute(p.Number, p.Networks[i])
		addrs = append(addrs, m.Gateway.Addr)
	}
	return addrs, []string{"--masters-username", "default", "--masters-password", password(p.Number)}
}

// ResetDelays gives the master's networks the delays of [Config.RoundTrips] again.
func (m *Master) ResetDelays() {
	for proxy, network := range m.Networks() {
		network.Delay(m.stage.cfg.RoundTrips[proxy][m.Place] / 2)
	}
}

// bootstrap runs a temporary proxy that makes only the first masters members.
func (s *Stage) bootstrap(members int) error {
	p, err := s.newProxy(0, members)
	if err != nil {
		return err
	}
	if err = p.awaitVotes(members); err == nil {
		p.process.Signal(syscall.SIGTERM)
		_, err = p.process.Wait(readyTimeout)
	}
	return errors.Join(err, p.close())
}
