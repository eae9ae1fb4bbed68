//go:build linux

package caller

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

const (
	// maintenanceTTL outlasts the run, so expiry hides no leftover.
	maintenanceTTL = time.Hour
	// answerWithin is how long a key may give only errors. After that its lock counts as lost.
	answerWithin = 10 * time.Second
)

// Maintenance is the load during rolling restarts. Each key belongs to one caller, who therefore
// knows the only right reply. Nothing is exempt: an error is a finding, and any other reply is a violation.
type Maintenance struct {
	crew         *Crew
	owners       []*owner
	proxies      []backend
	sent, failed atomic.Int64
}

// backend is a proxy as a load balancer sees it.
type backend struct {
	inService sync.RWMutex // held for reading during a command
	restarts  int          // guarded by inService
}

// owner is a caller with keys of its own.
type owner struct {
	*caller
	m        *Maintenance
	work     func(*owner, context.Context)
	restarts []int             // by proxy, when the caller last used it
	expected map[string]string // the reply to GET, for each key whose state is known
}

// NewMaintenance returns a load on the crew's proxies, of which there must be at least two.
func NewMaintenance(c *Crew) *Maintenance {
	m := &Maintenance{crew: c, proxies: make([]backend, len(c.Proxies))}
	for _, w := range []struct {
		name    string
		callers int
		work    func(*owner, context.Context)
	}{
		{"job", 12, (*owner).runJob},
		{"held", 20, (*owner).handOver},
		{"token", 2, (*owner).claimTokens},
		{"counter", 2, (*owner).countUp},
	} {
		for _, client := range c.newCallers(w.name, w.callers) {
			m.owners = append(m.owners, &owner{client, m, w.work, make([]int, len(c.Proxies)), map[string]string{}})
		}
	}
	return m
}

// Run lets the callers work until the context ends.
func (m *Maintenance) Run(ctx context.Context) {
	m.each(func(o *owner) {
		for ctx.Err() == nil {
			o.work(o, ctx)
		}
	})
}

// Audit reads every key whose state is known. Call it after Run.
func (m *Maintenance) Audit() {
	m.each(func(o *owner) {
		for key, want := range o.expected {
			if len(m.crew.Ledger.Violations()) > 0 { // each undecidable key takes answerWithin
				return
			}
			o.insist(key, []string{"GET", key}, want)
			m.crew.tally("keys read after the last restart")
		}
	})
}

func (m *Maintenance) each(run func(*owner)) {
	var wg sync.WaitGroup
	for _, o := range m.owners {
		wg.Go(func() {
			defer o.close()
			run(o)
		})
	}
	wg.Wait()
}

// Errors returns how many commands got an error or no reply, and how many were sent. A retry counts again.
func (m *Maintenance) Errors() (failed, sent int64) { return m.failed.Load(), m.sent.Load() }

// Without takes a proxy out of service while it restarts, as a load balancer does.
func (m *Maintenance) Without(proxy int, restart func() error) error {
	b := &m.proxies[proxy]
	b.inService.Lock()
	defer b.inService.Unlock()
	b.restarts++
	return restart()
}

// send sends a command through any proxy that is in service.
func (o *owner) send(key string, args []string) reply {
	proxy := o.proxy()
	for !o.m.proxies[proxy].inService.TryRLock() {
		proxy = o.proxy()
	}
	b := &o.m.proxies[proxy]
	defer b.inService.RUnlock()
	if o.restarts[proxy] != b.restarts {
		o.restarts[proxy] = b.restarts
		o.hangUp(proxy)
	}
	r := o.do(proxy, key, args...)
	if o.m.sent.Add(1); !r.known() {
		op := ledger.Op{Client: o.name, Proxy: proxy, Command: brief(args), Sent: r.sent, Arrived: r.arrived, Reply: r.text}
		o.crew.Ledger.Find(ledger.Error, key, op, "the command fails")
		o.m.failed.Add(1)
	}
	return r
}

// once sends a command, and reports whether it got the wanted reply. Otherwise the key's
// state is no longer known.
func (o *owner) once(key string, args []string, want string) bool {
	r := o.send(key, args)
	if r.known() && r.text != want {
		o.crew.Ledger.Violate(key, fmt.Sprintf("%s answered %s, want %s", brief(args), r.text, want))
	}
	return r.text == want
}

// insist repeats a command until it is answered, and reports whether the reply is right.
// again lists the replies that are right if an earlier attempt has taken effect.
func (o *owner) insist(key string, args []string, want string, again ...string) bool {
	r, right := o.send(key, args), []string{want}
	for end := r.sent + answerWithin; !r.known() && r.arrived < end; r = o.send(key, args) {
		right = append(again, want)
		o.sleep(leastPatience, mostPatience)
	}
	switch {
	case !r.known():
		o.crew.Ledger.Violate(key, fmt.Sprintf("%s got only errors for %v: %s", brief(args), answerWithin, r.text))
	case !slices.Contains(right, r.text):
		o.crew.Ledger.Violate(key, fmt.Sprintf("%s answered %s, want %s", brief(args), r.text, want))
	default:
		return true
	}
	return false
}

func (o *owner) newKey() string { return o.token() + ":key" }

// take acquires a free lock. After an error the key must not be used again: it may be held.
func (o *owner) take(key, token string) bool {
	delete(o.expected, key)
	if !o.once(key, acquire(key, token, maintenanceTTL), "+OK") {
		o.sleep(leastPatience, mostPatience)
		return false
	}
	o.expected[key] = strconv.Quote(token)
	o.crew.Ledger.Count()
	return true
}

// end removes a key with a command whose repetition answers gone.
func (o *owner) end(key string, args []string, want, gone string) bool {
	o.expected[key] = "$-1"
	return o.insist(key, args, want, gone)
}

// runJob holds a new lock briefly, so that releases cross the copies of a resync.
func (o *owner) runJob(context.Context) {
	if key, token := o.newKey(), o.token(); o.take(key, token) {
		o.sleep(0, 60*time.Millisecond)
		o.end(key, releases[0](key, token), ":1", ":0")
	}
}

// handOver passes one lock from holder to holder. Some hold it while several masters restart,
// and others take it over while a master is away.
func (o *owner) handOver(ctx context.Context) {
	key := o.newKey()
	for token := o.token(); o.take(key, token); token = o.token() {
		rivalsDenied := true
		for ctx.Err() == nil && !o.chance(1+o.number) {
			o.sleep(50*time.Millisecond, 250*time.Millisecond)
			if !o.insist(key, extends[0](key, token, maintenanceTTL), ":1") {
				return
			}
			o.crew.Ledger.Count()
			rivalsDenied = o.once(key, acquire(key, o.token(), maintenanceTTL), "$-1") && rivalsDenied
		}
		if ctx.Err() != nil || !o.end(key, releases[0](key, token), ":1", ":0") {
			return
		}
		if !rivalsDenied { // an acquire with an unknown outcome may still get the lock
			delete(o.expected, key)
			return
		}
	}
}

// claimTokens issues one-time tokens, and claims each a few seconds later.
func (o *owner) claimTokens(ctx context.Context) {
	const value, outstanding = "valid", 40
	var issued []string
	for ctx.Err() == nil {
		if key := o.newKey(); o.take(key, value) {
			issued = append(issued, key)
		}
		if len(issued) > outstanding {
			o.end(issued[0], []string{"GETDEL", issued[0]}, strconv.Quote(value), "$-1")
			issued = issued[1:]
		}
		o.sleep(50*time.Millisecond, 150*time.Millisecond)
	}
}

// countUp increments a counter in the register until an outcome is unknown.
func (o *owner) countUp(ctx context.Context) {
	key := o.newKey()
	for n := 1; ctx.Err() == nil; n++ {
		o.sleep(50*time.Millisecond, 150*time.Millisecond)
		if !o.once(key, []string{"INCR", key}, ":"+strconv.Itoa(n)) {
			delete(o.expected, key)
			return
		}
		o.expected[key] = strconv.Quote(strconv.Itoa(n))
	}
}
