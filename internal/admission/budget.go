package admission

import (
	"container/list"
	"context"
	"sync"
	"time"
)

// Timer is the part of a clock that a [Budget] needs.
type Timer interface {
	// AfterFunc calls f in its own goroutine after d.
	AfterFunc(d time.Duration, f func())
}

// Budget limits the bytes of the large values in flight. One that exceeds it passes alone.
// Callers get room in FIFO order, with a function that frees it and may be called repeatedly.
type Budget struct {
	timer Timer
	size  int
	lease time.Duration

	mu      sync.Mutex
	used    int
	waiting list.List // of transfer
}

// transfer is a caller that waits for room.
type transfer struct {
	bytes int
	start func(free func())
}

// NewBudget returns a budget that is also freed after a lease, so a stalled client cannot block it.
func NewBudget(timer Timer, size int, lease time.Duration) *Budget {
	return &Budget{timer: timer, size: size, lease: lease}
}

// Try takes room if that needs no wait, and otherwise returns nil.
func (b *Budget) Try(bytes int) (free func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting.Len() > 0 || !b.fits(bytes) {
		return nil
	}
	return b.take(bytes)
}

// Request has the timer call start once there is room. It never blocks.
func (b *Budget) Request(bytes int, start func(free func())) { b.enqueue(transfer{bytes, start}) }

// Wait blocks until there is room. It returns nil if ctx ends first.
func (b *Budget) Wait(ctx context.Context, bytes int) (free func()) {
	if ctx.Err() != nil {
		return nil
	}
	admitted := make(chan func())
	entry := b.enqueue(transfer{bytes, func(free func()) {
		select {
		case admitted <- free:
		case <-ctx.Done():
			free()
		}
	}})
	select {
	case free = <-admitted:
	case <-ctx.Done():
		b.update(func() { b.waiting.Remove(entry) })
	}
	return free
}

func (b *Budget) enqueue(t transfer) (entry *list.Element) {
	b.update(func() { entry = b.waiting.PushBack(t) })
	return entry
}

// update makes a change under the mutex, and then starts the transfers that fit.
func (b *Budget) update(change func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
	for first := b.waiting.Front(); first != nil && b.fits(first.Value.(transfer).bytes); first = b.waiting.Front() {
		t := b.waiting.Remove(first).(transfer)
		free := b.take(t.bytes)
		b.timer.AfterFunc(0, func() { t.start(free) })
	}
}

// The mutex is held in all functions below.

func (b *Budget) fits(bytes int) bool { return b.used == 0 || b.used+bytes <= b.size }

func (b *Budget) take(bytes int) (free func()) {
	b.used += bytes
	free = sync.OnceFunc(func() { b.update(func() { b.used -= bytes }) })
	b.timer.AfterFunc(b.lease, free)
	return free
}
