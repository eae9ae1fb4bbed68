package register

import (
	"sync"

	"redlock-proxy/redlock"
)

// runners run tasks on as few goroutines as possible, because each has to grow its stack. While
// a task is queued, a spare goroutine is about to start, so a slow task delays no other.
type runners struct {
	mu    sync.Mutex
	queue []func()
	spare bool
}

func (r *runners) start(clock redlock.Clock, task func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queue = append(r.queue, task)
	r.addSpare(clock)
}

// addSpare starts a goroutine if one is needed. r.mu is locked.
func (r *runners) addSpare(clock redlock.Clock) {
	if !r.spare && len(r.queue) > 0 {
		r.spare = true
		clock.AfterFunc(0, func() { r.drain(clock) })
	}
}

func (r *runners) drain(clock redlock.Clock) {
	task := r.take(clock, true)
	if task != nil {
		growStack(0)
	}
	for ; task != nil; task = r.take(clock, false) {
		task()
	}
}

// take returns the next task, or nil. The spare goroutine sets first.
func (r *runners) take(clock redlock.Clock, first bool) (task func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.spare = r.spare && !first; len(r.queue) > 0 {
		task = r.queue[0]
		r.queue[0] = nil
		r.queue = r.queue[1:]
		r.addSpare(clock)
	}
	return task
}

// growStack grows a new goroutine's stack to what a script needs. Growing it later, in steps
// and from deep calls, costs about as much as the script.
//
//go:noinline
func growStack(i int) byte {
	var frame [8 << 10]byte
	return frame[i%len(frame)]
}
