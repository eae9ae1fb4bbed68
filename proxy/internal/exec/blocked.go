package exec

import (
	"slices"
	"strconv"
	"sync"

	"redlock-proxy/internal/reserved"
	"redlock-proxy/redlock/pubsub"
)

// blockedClients holds the commands that wait for an element of a list or sorted set. A
// push notifies all proxies on a private channel. That is only a hint, so they also poll.
type blockedClients struct {
	mu   sync.Mutex
	bus  *pubsub.Bus
	keys map[popQueue][]*popper // in order of arrival
}

// popQueue names the commands that wait for one type at one key.
type popQueue struct{ key, keyType string }

func (p *popper) queue(key []byte) popQueue { return popQueue{waitingKey(p.db, key), p.keyType()} }

// pushedTopic carries the names of keys that received elements.
var pushedTopic = pubsub.Topic{Name: reserved.Prefix + "pushed", Shard: true}

func waitingKey(db int, key []byte) string { return strconv.Itoa(db) + " " + string(key) }

// pushed announces that keys received elements.
func (w *blockedClients) pushed(db int, keys [][]byte) {
	for _, key := range keys {
		name := waitingKey(db, key)
		w.wake(name)
		w.bus.Tell(pushedTopic.Name, name, func(int64, error) {})
	}
}

// add appends p to the queue of each of its keys.
func (w *blockedClients) add(p *popper) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.keys == nil {
		w.keys = map[popQueue][]*popper{}
		w.bus.Subscribe(pushedTopic, func(m *pubsub.Message) { w.wake(m.Payload) })
	}
	for _, key := range p.keys {
		q := p.queue(key)
		w.keys[q] = append(w.keys[q], p)
	}
}

// remove takes p out of its queues. Where it was first, its successor is woken: the key
// may have more elements.
func (w *blockedClients) remove(p *popper) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, key := range p.keys {
		q := p.queue(key)
		i := slices.Index(w.keys[q], p)
		if w.keys[q] = slices.Delete(w.keys[q], i, i+1); len(w.keys[q]) == 0 {
			delete(w.keys, q)
		} else if i == 0 {
			notify(w.keys[q][0].wake)
		}
	}
}

func (w *blockedClients) markBlocked(p *popper) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p.blocked = true
}

func (w *blockedClients) isFirst(p *popper, key []byte) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.keys[p.queue(key)][0] == p
}

// yields reports whether a blocked client is ahead of p at a key that has elements, and
// if so wakes the queue.
func (w *blockedClients) yields(p *popper, key []byte) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	queue := w.keys[p.queue(key)]
	i := slices.IndexFunc(queue, func(other *popper) bool { return other == p || other.blocked })
	if i < 0 || queue[i] == p {
		return false
	}
	notify(queue[0].wake)
	return true
}

// wake wakes the first command in each queue of a key.
func (w *blockedClients) wake(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, keyType := range [...]string{"list", "zset"} {
		if queue := w.keys[popQueue{name, keyType}]; len(queue) > 0 {
			notify(queue[0].wake)
		}
	}
}
