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
}

// endpoint is a proxy until it fails. A restored proxy gets a new one.
type endpoint struct {
	proxy     int
	addr      string
	failed    atomic.Bool
	all, idle []*pooled // guarded by pool.mu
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

// get returns a connection to a proxy, modulo their number, or to the next one if it has failed.
func (p *pool) get(proxy int) *pooled {
	p.mu.Lock()
	defer p.mu.Unlock()
	e := p.endpoints[proxy%len(p.endpoints)]
	if e.failed.Load() {
		e = p.endpoints[(proxy+1)%len(p.endpoints)]
	}
	if len(e.idle) == 0 {
		return e.dial() // under the lock, so that the proxy cannot fail meanwhile
	}
	c := e.idle[len(e.idle)-1]
	e.idle = e.idle[:len(e.idle)-1]
	return c
}

func (p *pool) put(c *pooled) {
	p.mu.Lock()
	defer p.mu.Unlock()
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

// Restore lets clients use a proxy again.
func (p *pool) Restore(proxy int) {
	p.mu.Lock()
	defer p.mu.Unlock()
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
