package status

import (
	"sync"
	"time"
)

// proxyState says whether a proxy wants new clients. Proxies exchange these words.
type proxyState string

const (
	stateStarting proxyState = "starting"
	stateReady    proxyState = "ready"
	stateUnready  proxyState = "unready"
	stateDraining proxyState = "draining"
)

// readiness follows this proxy from its start to its drain.
type readiness struct {
	mu         sync.Mutex
	listens    bool
	public     bool // other hosts can connect to one of its listeners
	draining   bool
	readySince time.Time // zero while it is not ready
}

// Listening notes that the proxy accepts clients on a listener, which may be local to its host.
func (j *Journal) Listening(local bool) {
	r := &j.readiness
	r.mu.Lock()
	defer r.mu.Unlock()
	r.listens, r.public = true, r.public || !local
}

// Drain tells /readyz and the other proxies that this proxy is going away, so that load
// balancers stop sending clients while the last ones are served.
func (j *Journal) Drain() {
	r := &j.readiness
	r.mu.Lock()
	defer r.mu.Unlock()
	r.draining = true
}

// observe takes the result of each verdict. The health log asks for one ten times a second.
func (r *readiness) observe(ready bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case !ready || !r.listens:
		r.readySince = time.Time{}
	case r.readySince.IsZero():
		r.readySince = time.Now()
	}
}

// state returns the state as of the last verdict, and for how long the proxy has been ready.
func (r *readiness) state() (state proxyState, readyFor time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.draining:
		return stateDraining, 0
	case !r.listens:
		return stateStarting, 0
	case r.readySince.IsZero():
		return stateUnready, 0
	}
	return stateReady, time.Since(r.readySince)
}

// isLocal reports whether the proxy listens, but only on loopback addresses and Unix sockets.
func (r *readiness) isLocal() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.listens && !r.public
}
