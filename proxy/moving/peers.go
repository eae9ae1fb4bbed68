package moving

import (
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"redlock-proxy/proxy/data"
	"redlock-proxy/proxy/internal/inquiry"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/redlock/pubsub"
)

// The phase applies to every proxy of the quorum, but only one looks for the locks that are left.
// So it first asks the others where they send which keys.

const (
	answersAwaited = 2 * time.Second
	maxRoutings    = 1000
)

// introduction is a proxy's routing, in a question or an answer.
type introduction struct {
	ID       string
	Question bool
	data.Routing
}

func (i introduction) Header() (id string, isQuestion bool) { return i.ID, i.Question }

// peers knows the routings of the other proxies that have a data backend.
type peers struct {
	redis   *data.Redis
	channel *inquiry.Channel[introduction]

	mu    sync.Mutex
	heard map[string]data.Routing // since all proxies last answered; they stand in for a silent one
}

// Join makes this proxy known to the others on the bus. Until then, [Moves.Move] assumes that all
// proxies route alike.
func (m *Moves) Join(bus *pubsub.Bus) {
	p := &peers{redis: m.Redis, heard: map[string]data.Routing{}}
	p.channel = inquiry.Open(bus, "redlock-proxy:routing", func(question introduction) introduction {
		p.note(false, question)
		return p.introduce(question.ID, false)
	})
	m.peers.Store(p)
	go func() { _, _ = p.ask() }() // Move asks again
}

func (p *peers) introduce(id string, question bool) introduction {
	_ = p.redis.AwaitCommands() // and with them the run ID; the address is compared without it
	return introduction{ID: id, Question: question, Routing: p.redis.Routing()}
}

// ask returns the routings of the other proxies. A nil p has none.
func (p *peers) ask() ([]data.Routing, error) {
	if p == nil {
		return nil, nil
	}
	answers, complete, err := p.channel.Ask(p.introduce(rand.Text(), true), answersAwaited)
	if err != nil {
		return nil, fmt.Errorf("cannot ask the other proxies for their data backends: %w", err)
	}
	return p.note(complete, answers...), nil
}

// note adds routings, or replaces all if these are complete. It returns those that it knows.
func (p *peers) note(complete bool, from ...introduction) []data.Routing {
	p.mu.Lock()
	defer p.mu.Unlock()
	if complete {
		clear(p.heard)
	}
	for _, i := range from {
		if len(p.heard) < maxRoutings {
			p.heard[fmt.Sprintf("%q", i.Routing)] = i.Routing
		}
	}
	return slices.Collect(maps.Values(p.heard))
}

// routings returns those of all proxies, or the reason why their locks cannot move to a place.
func (m *Moves) routings(to membership.Phase) ([]data.Routing, error) {
	all, err := m.peers.Load().ask()
	own := m.Routing()
	all = append(all, own)
	digests := map[string]string{} // by application
	for _, r := range all {
		if !r.SharesBackend(own) {
			return nil, fmt.Errorf("another proxy of this quorum has a different data backend (%.100q, here %s), and its locks would move too. "+
				"Give that application its own masters, or stop its proxies and wait until its locks have expired", r.Address, own.Address)
		}
		if digest, seen := digests[r.Application]; seen && digest != r.Digest() && to == membership.OnMasters {
			return nil, errPatternsDiffer
		}
		digests[r.Application] = r.Digest()
	}
	return all, err
}
