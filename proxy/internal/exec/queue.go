package exec

import (
	"crypto/rand"
	"encoding/json"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"redlock-proxy/internal/keyname"
	"redlock-proxy/redlock/pubsub"
	"redlock-proxy/redlock/queue"
)

// announcement is a message between the queues of two proxies.
type announcement struct {
	Proxy string
	Words []queue.Word
}

// Queue connects the FIFO queues of package queue to a clock and to the other proxies.
type Queue struct {
	bus   *pubsub.Bus
	proxy string // this proxy's ID
	began time.Time
	busy  atomic.Bool // see Busy

	mu      sync.Mutex
	fifo    *queue.Queue
	ticking bool

	inbox serialQueue
}

var queueTopic = pubsub.Topic{Name: keyname.ReservedPrefix + "turns", Shard: true}

// NewQueue returns an empty queue.
func NewQueue(bus *pubsub.Bus) *Queue {
	t := &Queue{bus: bus, proxy: rand.Text(), began: time.Now(), fifo: queue.New()}
	bus.Subscribe(queueTopic, t.receive)
	return t
}

// at converts a time to the queue's clock.
func (t *Queue) at(when time.Time) time.Duration { return when.Sub(t.began) }

// queueName identifies a lock. It is valid text even for a binary key.
func queueName(db int, key []byte) string { return strconv.Quote(waitingKey(db, key)) }

// update calls f, then notifies other proxies and wakes the waiters that may acquire.
func (t *Queue) update(f func(q *queue.Queue, now time.Duration)) {
	t.mu.Lock()
	f(t.fifo, t.at(time.Now()))
	next, words := t.fifo.Take()
	if len(words) > 0 { // under the mutex, to keep their order
		text, _ := json.Marshal(announcement{t.proxy, words}) // cannot fail
		t.bus.Tell(queueTopic.Name, string(text), func(int64, error) {})
	}
	idle := t.fifo.Idle()
	t.busy.Store(!idle)
	if !idle && !t.ticking {
		t.ticking = true
		time.AfterFunc(queue.Period, t.tick)
	}
	t.mu.Unlock()
	for _, w := range next {
		w.Turn()
	}
}

func (t *Queue) tick() {
	t.update(func(q *queue.Queue, now time.Duration) {
		t.ticking = false
		q.Tick(now)
	})
}

// receive handles an announcement asynchronously, because it must not call the bus.
func (t *Queue) receive(m *pubsub.Message) {
	text := m.Payload
	t.inbox.run(func() {
		var a announcement
		if json.Unmarshal([]byte(text), &a) == nil && a.Proxy != t.proxy {
			t.update(func(q *queue.Queue, now time.Duration) { q.Hear(a.Proxy, a.Words, now) })
		}
	})
}

// Waiting returns the number of local waiters for a lock, and the longest wait.
func (t *Queue) Waiting(db int, key string) (n int, longest time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n, since := t.fifo.Waiting(queueName(db, []byte(key)))
	return n, t.at(time.Now()) - since
}

// Len returns the number of local waiters.
func (t *Queue) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.fifo.Len()
}

// Busy reports whether any proxy has a waiter.
func (t *Queue) Busy() bool { return t.busy.Load() }
