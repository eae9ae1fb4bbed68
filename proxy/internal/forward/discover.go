package forward

import (
	"bytes"
	"sync"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/proxy/internal/pipeline"
)

// While keys are carried to the masters, the proxy runs scripts itself. A script that computes key
// names therefore needs no scan for candidates. Each run may use only the keys that were fetched
// before it began. If it uses another one, it changes nothing, and is repeated with that key.

const (
	// maxRuns bounds the runs of a script that keeps finding new keys. It then waits for the scan.
	maxRuns = 32
	// maxMissingBytes bounds the key names that one run collects.
	maxMissingBytes = 256 << 10
)

// discovery is what the refused runs of the present command have found.
type discovery struct {
	keys []string
	runs int
}

// mayDiscover reports whether the routed command could find its keys by running on the masters.
func (c *Conn) mayDiscover() bool {
	if c.script == nil {
		return false
	}
	// The keys of a script that calls KEYS or SELECT, or is inside MULTI, are found by a scan instead.
	return !c.script.Lists() && !c.script.Selects() && !c.queueing()
}

// runGuard confines one run to the fetched keys. The register may evaluate the run on any goroutine.
type runGuard struct {
	isLock   func(key []byte) bool
	byOthers func(key string) bool // other commands had fetched it before the run

	mu        sync.Mutex
	fetched   map[string]bool // it forgets no key, so all evaluations get the same answers
	missing   map[string]bool
	size      int // of missing
	needsScan bool
}

func newRunGuard(isLock func([]byte) bool, byOthers func(string) bool, fetched []string) *runGuard {
	g := &runGuard{isLock: isLock, byOthers: byOthers, fetched: map[string]bool{}, missing: map[string]bool{}}
	for _, key := range fetched {
		g.fetched[key] = true
	}
	return g
}

// unfetched implements [commands.Env.Unfetched].
func (g *runGuard) unfetched(args [][]byte) (found bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	d := descriptor.For(args)
	if d.Does(descriptor.Lists | descriptor.OtherDatabase) { // the analysis could not see this command
		g.needsScan = true
		return true
	}
	for key := range d.KeysIn(args) {
		if g.fetched[string(key)] || !g.isLock(key) {
			continue
		}
		if g.byOthers(string(key)) {
			g.fetched[string(key)] = true
			continue
		}
		if found = true; g.size < maxMissingBytes && !g.missing[string(key)] {
			g.missing[string(key)], g.size = true, g.size+len(key)
		}
	}
	return found
}

func (d *discovery) add(g *runGuard) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for key := range g.missing {
		d.keys = append(d.keys, key)
	}
	if d.runs++; g.needsScan {
		d.runs = maxRuns
	}
}

// Discovers reports whether the routed command must run through [Conn.Discover].
func (c *Conn) Discovers() bool { return c.guard != nil }

// Discover calls run, which executes the routed script in slot, and waits for the outcome. If repeat
// is true, the client has got no reply, and the command must be routed again.
func (c *Conn) Discover(slot *pipeline.Slot, env commands.Env, run func(*commands.Env)) (repeat, usable bool) {
	caching, refused := c.tracking.Caching, false
	env.Unfetched = c.guard.unfetched
	slot.OnClaim = func(s *pipeline.Slot) {
		if s.Cause == fault.Migration && bytes.Contains(s.Reply, []byte(fault.Unfetched)) {
			refused, s.Reply = true, nil
		}
	}
	run(&env)
	if !c.pipe.AwaitEmpty() {
		return false, false
	}
	if refused {
		c.discovery.add(c.guard)
		c.tracking.Caching = caching // CLIENT CACHING applies to the run that replies
	}
	return refused, true
}

// EndDiscovery must follow the last run of a command.
func (c *Conn) EndDiscovery() { c.discovery, c.guard = discovery{}, nil }
