package moving

import (
	"slices"
	"sync"
	"time"

	"redlock-proxy/proxy/internal/data"
)

// farewellWait is how long a stopping proxy waits for the others to confirm that they have heard it.
const farewellWait = 500 * time.Millisecond

// rollout remembers which proxies a proxy with pending patterns has heard to have other patterns. One
// that disappears may only be cut off, and would grant the new keys on the backend when it returns. So it
// is awaited until it says that it stops, a proxy of its name has the patterns, or the operator confirms.
// A nil rollout remembers nothing.
type rollout struct {
	mu     sync.Mutex
	latest map[string]sighting // by the proxy's name
}

type sighting struct {
	sent    int64 // see [introduction.Sent]
	awaited bool
}

func newRollout() *rollout { return &rollout{latest: map[string]sighting{}} }

// note takes an introduction from a proxy of the application. They can arrive in any order.
func (r *rollout) note(from *introduction, ownDigest string) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if from.Sent >= r.latest[from.Proxy].sent {
		r.latest[from.Proxy] = sighting{from.Sent, !from.Leaving && from.Digest() != ownDigest}
	}
}

// inherit awaits the proxies that others have heard before this one started.
func (r *rollout) inherit(from []introduction) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range from {
		for _, name := range from[i].Awaited {
			if _, heard := r.latest[name]; !heard {
				r.latest[name] = sighting{awaited: true}
			}
		}
	}
}

// forget ends the wait for all proxies. One that still runs is heard again.
func (r *rollout) forget() {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.latest)
}

// awaited returns the sorted names of the proxies that may still have other patterns.
func (r *rollout) awaited() (names []string) {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, s := range r.latest {
		if s.awaited {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// askSiblings returns the answers of the application's other proxies, and whether every proxy has answered.
func (p *peers) askSiblings(patience time.Duration) (siblings []introduction, complete bool, err error) {
	answers, complete, err := p.send(p.question(), patience)
	own := p.redis.Routing()
	return slices.DeleteFunc(answers, func(i introduction) bool { return !own.IsSibling(i.Routing) }), complete, err
}

func routingsOf(all []introduction) (routings []data.Routing) {
	for i := range all {
		routings = append(routings, all[i].Routing)
	}
	return routings
}

// confirmRollout passes on the operator's word that no proxy with other patterns is merely cut off.
func (p *peers) confirmRollout() error {
	if p == nil {
		return nil
	}
	p.rollout.Load().forget()
	question := p.question()
	question.Confirms = true
	_, _, err := p.send(question, answersAwaited)
	return err
}

// Leave tells the proxies that have other patterns that this one has stopped serving. A nil m has none.
func (m *Moves) Leave() {
	if m == nil || m.peers.Load() == nil {
		return
	}
	p, own := m.peers.Load(), m.Routing()
	p.leaving.Store(true)
	if slices.ContainsFunc(p.known(), func(r data.Routing) bool { return own.IsSibling(r) && r.Digest() != own.Digest() }) {
		_, _, _ = p.send(p.question(), farewellWait) // otherwise their status asks for a confirmation
	}
}
