package masters

import (
	"slices"
	"sync"
	"time"

	"redlock-proxy/internal/prefetch"
	"redlock-proxy/internal/wait"
	"redlock-proxy/redlock"
)

// queueLimit is how many calls may wait in one queue.
const queueLimit = 16384

// callQueue is a bounded queue of calls with one consumer.
type callQueue struct {
	wake chan struct{} // there may be something to do

	mu    sync.Mutex
	calls []*redlock.Call
}

func newCallQueue() callQueue { return callQueue{wake: make(chan struct{}, 1)} }

// push appends a call; false if the queue is full.
func (q *callQueue) push(c *redlock.Call) bool {
	q.mu.Lock()
	if len(q.calls) >= queueLimit {
		q.mu.Unlock()
		return false
	}
	q.calls = append(q.calls, c)
	first := len(q.calls) == 1
	q.mu.Unlock()
	if first {
		q.nudge()
	}
	return true
}

// nudge wakes the consumer.
func (q *callQueue) nudge() { wait.Notify(q.wake) }

// prepend puts calls back that were taken.
func (q *callQueue) prepend(calls []*redlock.Call) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.calls = slices.Insert(q.calls, 0, calls...)
}

// take empties the queue; buffer is what the consumer has done with.
func (q *callQueue) take(buffer []*redlock.Call) []*redlock.Call {
	clear(buffer)
	q.mu.Lock()
	defer q.mu.Unlock()
	calls := q.calls
	q.calls = buffer[:0]
	return calls
}

// takeBatch moves the next batch into an empty buffer. It also returns the batch's size,
// assuming that each answer takes so many bytes.
func (q *callQueue) takeBatch(buffer []*redlock.Call, answer int) (batch []*redlock.Call, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, calls := 0, q.calls[:min(len(q.calls), batchLimit)]
	prefetchForEncoding(calls)
	for ; n < len(calls) && bytes < batchBytes; n++ {
		bytes += sizeOfCall(calls[n]) + answer
	}
	buffer = append(buffer, q.calls[:n]...)
	q.calls = slices.Delete(q.calls, 0, n)
	return buffer, bytes
}

// prefetchForEncoding follows one pointer per pass, so that the misses of a pass overlap.
func prefetchForEncoding(calls []*redlock.Call) {
	prefetch.Each(calls)
	for _, c := range calls {
		prefetch.Value(c.Table)
	}
	for _, c := range calls {
		prefetch.Bytes(c.Table.Key)
	}
}

func sizeOfCall(c *redlock.Call) int {
	n := sizeOfSwap(c.Table)
	if c.Step != nil {
		n += len(c.Step.Value)
		for _, k := range c.Step.Keys {
			n += len(k.Name)
		}
	}
	return n
}

// sizeOfSwap is how many bytes a swap sends, about.
func sizeOfSwap(s *redlock.Swap) int {
	n := len(s.Key) + len(s.Token) + len(s.Absent.Value) + len(s.Mine.Value) + len(s.Other.Value) + len(s.Wrong.Value)
	for i := range s.And {
		p := &s.And[i]
		n += len(p.Key) + len(p.Token) + len(p.Absent.Value) + len(p.Mine.Value)
	}
	return n
}

// expired takes the calls whose deadline has passed.
func (q *callQueue) expired(now time.Duration) (late []*redlock.Call) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.calls = slices.DeleteFunc(q.calls, func(c *redlock.Call) bool {
		if c.Deadline < now {
			late = append(late, c)
		}
		return c.Deadline < now
	})
	return late
}

func (q *callQueue) length() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.calls)
}
