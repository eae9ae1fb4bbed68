//go:build linux

package caller

import (
	"sync"
	"sync/atomic"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/torture/ledger"
)

// pool is an application's connection pool behind a load balancer. At most one proxy may be
// out of service.
type pool struct {
	mu        sync.Mutex
	endpoints []*endpoint // by proxy
	paused    bool        // the proxy that is out of service will continue
}

// endpoint is a proxy until it fails. A restored proxy gets a new one.
type endpoint struct {
	proxy     int
	addr      string
	failed    atomic.Bool
	busy      sync.WaitGroup // the connections between get and put
	draining  bool           // guarded by pool.mu
	all, idle []*pooled      // guarded by pool.mu
}

// pooled is a connection of the pool, or a failed attempt to open one.
type pooled struct {
	conn *harness.Conn
	to   *endpoint
	err  error // the first I/O error
}

func newPool(addrs []string) *pool {
	p := new(pool)
	for i, addr := range addrs {
		p.endpoints = append(p.endpoints, &endpoint{proxy: i, addr: addr})
	}
	return p
}

// reach calls connect with a proxy, modulo their number, or with the next one if it is out of
// service. The proxy cannot fail meanwhile.
func (p *pool) reach(proxy int, connect func(*endpoint)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	e := p.endpoints[proxy%len(p.endpoints)]
	if e.draining || e.failed.Load() {
		e = p.endpoints[(proxy+1)%len(p.endpoints)]
	}
	connect(e)
}

// get returns a connection to the proxy that reach selects.
func (p *pool) get(proxy int) (c *pooled) {
	p.reach(proxy, func(e *endpoint) {
		e.busy.Add(1)
		if last := len(e.idle) - 1; last < 0 {
			c = e.dial()
		} else {
			c, e.idle = e.idle[last], e.idle[:last]
		}
	})
	return c
}

func (p *pool) put(c *pooled) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.to.busy.Done()
	if c.err == nil {
		c.to.idle = append(c.to.idle, c)
	}
}

// fill opens connections to each proxy, so that a burst need not wait for them.
func (p *pool) fill(each int) {
	for i := range each * len(p.endpoints) {
		defer p.put(p.get(i))
	}
}

// FailOver calls fail, closes the proxy's connections, and sends its clients to the next proxy.
func (p *pool) FailOver(proxy int, fail func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.endpoints[proxy].failed.Store(true)
	fail()
	p.endpoints[proxy].close()
}

// Pause is FailOver for a proxy that will continue.
func (p *pool) Pause(proxy int, pause func()) {
	p.FailOver(proxy, func() {
		p.paused = true
		pause()
	})
}

func (p *pool) isPaused() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.paused
}

// Drain is FailOver for a proxy that is about to stop. It first waits for the commands in flight,
// but not for waiters.
func (p *pool) Drain(proxy int) {
	p.mu.Lock()
	e := p.endpoints[proxy]
	e.draining = true
	p.mu.Unlock()
	e.busy.Wait()
	p.FailOver(proxy, func() {})
}

// Restore lets clients use a proxy again.
func (p *pool) Restore(proxy int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.paused = false
	p.endpoints[proxy] = &endpoint{proxy: proxy, addr: p.endpoints[proxy].addr}
}

func (p *pool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, e := range p.endpoints {
		e.close()
	}
}

func (e *endpoint) dial() *pooled {
	c := &pooled{to: e}
	if c.conn, c.err = harness.Dial(e.addr); c.err == nil {
		e.all = append(e.all, c)
	}
	return c
}

func (e *endpoint) close() {
	for _, c := range e.all {
		_ = c.conn.Close()
	}
}

func (c *pooled) send(commands [][]string) {
	if c.err != nil {
		return
	}
	for _, args := range commands {
		c.conn.Queue(args...)
	}
	c.err = c.conn.Flush()
}

// closedByServer is how receive shows an orderly end of the connection.
const closedByServer = "-IOERR EOF"

// receive returns the next reply. It shows an I/O error as an error reply, unless the proxy has failed.
func (c *pooled) receive() (text string) {
	if c.err == nil {
		text, c.err = c.conn.Read()
	}
	switch {
	case c.err == nil:
		return text
	case c.to.failed.Load():
		return ledger.Interrupted
	}
	return "-IOERR " + c.err.Error()
}
