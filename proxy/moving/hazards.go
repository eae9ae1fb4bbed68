package moving

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"redlock-proxy/proxy/data"
	"redlock-proxy/redlock/dial"
	"redlock-proxy/redlock/membership"
)

// Changing --lock-keys, or starting on a Redis that holds locks, is safe only while the locks are
// on the data backend. The proxy cannot always prevent either, but it reports both.

const (
	// The backend is scanned again after rescanSoon if it had lock keys, otherwise after
	// rescanRarely, and in both cases after at least scanPace times the scan's duration.
	rescanSoon   = 3 * time.Second
	rescanRarely = 10 * time.Minute
	scanPace     = 20

	reconnectPause = time.Second
	deniedPause    = time.Minute
)

var errPatternsDiffer = errors.New("proxies have different --lock-keys or --data-keys; restart them with the same patterns first, or give each application its own --application")

// Hazard is a state in which a lock can have two holders. The zero value means no hazard.
type Hazard struct {
	Problem, Action string // complete sentences
}

// findings is what [Moves.Watch] has found on the data backend.
type findings struct {
	mu        sync.Mutex
	differing []string // addresses of proxies
	left      string   // lock keys, see [data.Left]
	scanned   *Term    // in which they were found
}

// Hazards says whether proxies differ in their patterns, and whether the backend has lock keys
// that the masters do not know. Neither matters while all locks are on the backend.
func (m *Moves) Hazards() (patterns, backend Hazard) {
	t, f := m.Present(), m.findings
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.differing) > 0 && (t == nil || t.Place() != membership.OnData) {
		patterns = Hazard{
			Problem: fmt.Sprintf("A lock can have two holders: the proxy at %.100q has other --lock-keys or --data-keys.", f.differing[0]),
			Action: "Run REDLOCK MOVE DATA, restart the proxies with the same patterns, then run REDLOCK MOVE MASTERS. " +
				"If they serve different applications, set --application.",
		}
	}
	if f.left != "" && f.scanned == t {
		backend = Hazard{
			Problem: "A lock can have two holders: the data backend has keys that match --lock-keys.",
			Action: "Run REDLOCK MOVE DATA, make all clients use the proxies, then run REDLOCK MOVE MASTERS. " +
				"If nobody uses these keys, delete them on the backend.",
		}
	}
	return patterns, backend
}

// leftBehind is a sentence that names the keys of the backend's hazard, or empty. The hazard itself
// names none, because INFO, /readyz and the log show it.
func (f *findings) leftBehind(t *Term) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.left == "" || f.scanned != t {
		return ""
	}
	return " Lock keys on it: " + f.left + "."
}

// Watch looks for hazards until ctx ends.
func (m *Moves) Watch(ctx context.Context, log *slog.Logger) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { m.watchPeers(ctx, log) })
	tasks.Go(func() { m.watchBackend(ctx, log) })
	tasks.Go(func() { m.requestScripts(ctx) })
	m.watchOldProxy(ctx)
}

func (m *Moves) watchPeers(ctx context.Context, log *slog.Logger) {
	var warning sync.Once
	f := m.findings
	note := func(addresses []string) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.differing = addresses
	}
	for ctx.Err() == nil {
		err, pause := m.WatchPeers(ctx, note), reconnectPause
		note(nil)
		if _, denied := errors.AsType[*data.DeniedError](err); denied {
			warning.Do(func() {
				log.Warn("cannot check that all proxies have the same --lock-keys (logged once)", "error", err)
			})
			pause = deniedPause
		}
		dial.Pause(ctx, pause)
	}
}

// watchBackend scans for lock keys while locks are on the masters, first when that term begins.
func (m *Moves) watchBackend(ctx context.Context, log *slog.Logger) {
	var scanned *Term
	var due time.Time
	var warning sync.Once
	for ; ctx.Err() == nil && len(m.LockKeys()) > 0; dial.Pause(ctx, lease/2) {
		t, begun := m.Present(), time.Now()
		if _, up := m.Redis.State(); !up {
			continue
		}
		if t == nil || t.Place() != membership.OnMasters {
			continue
		}
		if t == scanned && begun.Before(due) { // a new term is scanned at once
			continue
		}
		left, err := m.Locks(ctx)
		pause := rescanSoon
		switch {
		case err != nil && ctx.Err() == nil:
			warning.Do(func() { log.Warn("cannot scan the data backend for lock keys (logged once)", "error", err) })
			pause = deniedPause
		case left == "":
			pause = rescanRarely
		}
		scanned, due = t, time.Now().Add(max(pause, scanPace*time.Since(begun)))
		m.findings.mu.Lock()
		m.findings.left, m.findings.scanned = left, t
		m.findings.mu.Unlock()
	}
}
