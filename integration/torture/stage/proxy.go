//go:build linux

package stage

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// readyTimeout bounds the start of a proxy on a busy machine.
const readyTimeout = 20 * time.Second

// Proxy is one redlock-proxy, which is started again when it was killed, and
// its networks to the masters.
type Proxy struct {
	Number    int
	Addr      string
	Networks  []*harness.Relay   // by place of the master
	Namespace *harness.Namespace // nil: the machine's own network

	mu      sync.Mutex
	process *harness.Proxy
	frozen  bool
	logs    []string // of those that were killed
}

// newProxy starts a proxy that lists so many of the masters.
func (s *Stage) newProxy(number, masters int) (p *Proxy, err error) {
	p = &Proxy{Number: number}
	defer func() {
		if err != nil {
			err = errors.Join(err, p.close())
		}
	}()
	here, inside := "127.0.0.1", "127.0.0.1"
	if s.cfg.Namespaces {
		if p.Namespace, err = harness.NewNamespace(); err != nil {
			return p, err
		}
		here, inside = p.Namespace.Host, p.Namespace.Inside
	}
	var addrs, flags []string
	for _, m := range s.Masters {
		r, err := harness.StartRelayOn(here, m.Server().Addr())
		if err != nil {
			return p, err
		}
		p.Networks = append(p.Networks, r)
		addrs = append(addrs, r.Addr())
	}
	if s.cfg.RoundTrips != nil {
		addrs, flags = s.enterZone(p)
	}
	return p, p.launch(s.cfg.Binary, inside, addrs[:masters], append(flags, s.cfg.Flags...))
}

// launch starts the proxy for the first time.
func (p *Proxy) launch(binary, host string, masters, flags []string) error {
	var ports [2]int
	for ports[0] == ports[1] {
		for i := range ports {
			port, err := harness.FreePort()
			if err != nil {
				return err
			}
			ports[i] = port
		}
	}
	p.Addr = harness.HostAddr(host, ports[0])
	metrics := harness.HostAddr(host, ports[1])
	args := append([]string{"--listen", p.Addr, "--metrics-addr", metrics, "--masters", strings.Join(masters, ",")}, flags...)
	if p.Namespace != nil {
		binary, args = p.Namespace.Command(binary, append(args, "--protected-mode=false")...)
	}
	process, err := harness.StartProxyAs(p.Addr, metrics, binary, args...)
	if err != nil {
		return err
	}
	p.process = process
	return process.WaitReady(readyTimeout)
}

// Process is the present one.
func (p *Proxy) Process() *harness.Proxy {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.process
}

// Restart kills the proxy, lets some time pass, and starts it again.
func (p *Proxy) Restart(pause func()) error {
	p.process.Kill()
	pause()
	next, err := p.process.Again()
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.logs = append(p.logs, p.process.Log())
	p.process = next
	return nil
}

// RestartCleanly stops the proxy with SIGTERM, starts it again and waits until it is ready.
func (p *Proxy) RestartCleanly() error {
	p.process.Signal(syscall.SIGTERM)
	if code, err := p.process.Wait(readyTimeout); err != nil || code != 0 {
		return errors.Join(fmt.Errorf("proxy %d did not stop cleanly: exit code %d", p.Number+1, code), err)
	}
	if err := p.Restart(func() {}); err != nil {
		return err
	}
	return p.process.WaitReady(readyTimeout)
}

// Freeze stops the process; it reports false if that was not possible.
func (p *Proxy) Freeze() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.frozen = p.process.FreezeIdle()
	return p.frozen
}

// Thaw is the end of Freeze.
func (p *Proxy) Thaw() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.frozen = false
	p.process.Thaw()
}

// Answers reports whether the process runs and is not stopped.
func (p *Proxy) Answers() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.frozen && p.process.Alive()
}

// Log is what all processes of this proxy wrote.
func (p *Proxy) Log() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(append(p.logs, p.process.Log()), restartSeparator)
}

// restartSeparator divides the logs of a proxy's successive processes.
const restartSeparator = "\n--- stopped and started again ---\n"

// Partition loses all packets to one master; it takes a namespace.
func (p *Proxy) Partition(place int) error {
	_, port, err := net.SplitHostPort(p.Networks[place].Addr())
	if err != nil {
		return err
	}
	n, err := strconv.Atoi(port)
	if err != nil {
		return err
	}
	return p.Namespace.Drop(n)
}

func (p *Proxy) close() (err error) {
	if p.process != nil {
		p.process.Kill()
	}
	for _, r := range p.Networks {
		r.Close()
	}
	if p.Namespace != nil {
		err = p.Namespace.Remove()
	}
	return err
}
