package admission

import (
	"container/list"
	"sync"
	"sync/atomic"
	"time"
)

// Lane is one of a gate's FIFO queues.
type Lane uint8

// The lanes.
const (
	Ordinary Lane = iota
	Holders       // commands that keep or release a lock
)

// holdersShare is how many rounds holders get for each ordinary one while both lanes wait.
const holdersShare = 8

type waiter struct {
	rounds   int
	admitted chan struct{}
}

type queue struct {
	length   atomic.Int32
	passedAt atomic.Int64 // when a client last stopped waiting

	mu          sync.Mutex
	lanes       [2]list.List
	lead        int // rounds that holders have had beyond their share
	watching    bool
	silentSince int64 // the gate is open while this equals Gate.progress
}

// Reserve waits until it can reserve n rounds. It reports false if cancel is closed first.
func (g *Gate) Reserve(n int, lane Lane, cancel <-chan struct{}) bool {
	if !g.reachable() {
		g.reserved.Add(int64(n))
		return true
	}
	q, w := &g.queue, &waiter{n, make(chan struct{})}
	q.mu.Lock()
	element := q.lanes[lane].PushBack(w)
	q.length.Add(1)
	g.admit(false)
	if !q.watching {
		q.watching = true
		g.watch(0, 0)
	}
	q.mu.Unlock()
	select {
	case <-w.admitted:
		return true
	case <-cancel:
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	select {
	case <-w.admitted:
		g.reserved.Add(-int64(n))
		g.admit(false)
	default:
		q.lanes[lane].Remove(element)
		q.length.Add(-1)
	}
	return false
}

// dispatch follows every fall of the load.
func (g *Gate) dispatch() {
	if q := &g.queue; q.length.Load() > 0 && !g.Full() {
		q.mu.Lock()
		defer q.mu.Unlock()
		g.admit(false)
	}
}

// admit wakes all waiters, or those for whom there is room. The mutex is held.
func (g *Gate) admit(all bool) {
	q := &g.queue
	for q.length.Load() > 0 && (all || g.admitsWaiter()) {
		g.wake(q.pop())
	}
}

// admitsWaiter reports whether the gate has room, or is open because there has been no progress
// since [Gate.watch] detected an outage. The mutex is held.
func (g *Gate) admitsWaiter() bool {
	return !g.Full() || g.queue.silentSince == g.progress.Load()
}

func (g *Gate) wake(w *waiter) {
	g.reserved.Add(int64(w.rounds))
	g.queue.passedAt.Store(int64(g.now()))
	close(w.admitted)
}

// bypassTasks admits some clients while the masters are idle, because the tasks that fill the gate
// wait for a blocked group. One ordinary client is enough to raise the limit. The mutex is held.
func (g *Gate) bypassTasks() {
	q := &g.queue
	for more := true; more && q.length.Load() > 0 && g.rounds.Load()+g.reserved.Load() < minLimit/2; {
		more = q.lanes[Holders].Len() > 0
		g.wake(q.pop())
	}
}

// pop removes the next waiter. The mutex is held.
func (q *queue) pop() *waiter {
	lane, cost := &q.lanes[Holders], 1
	contested := lane.Len() > 0 && q.lanes[Ordinary].Len() > 0
	if lane.Len() == 0 || contested && q.lead >= holdersShare {
		lane, cost = &q.lanes[Ordinary], -holdersShare
	}
	w := lane.Remove(lane.Front()).(*waiter)
	if q.lead += cost * w.rounds; !contested {
		q.lead = 0
	}
	q.length.Add(-1)
	return w
}

// watch looks for an outage while clients wait. It counts silence in ticks, because after a
// pause of the proxy the answers may be in the sockets.
func (g *Gate) watch(progress int64, silence time.Duration) {
	tick := g.times.Tick()
	time.AfterFunc(tick, func() {
		q, down := &g.queue, !g.reachable()
		q.mu.Lock()
		defer q.mu.Unlock()
		if latest := g.progress.Load(); latest != progress {
			progress, silence = latest, 0
		} else if silence += tick; silence >= g.times.AdmissionSilence() {
			q.silentSince = progress
		}
		g.admit(down)
		g.bypassTasks()
		if q.watching = q.length.Load() > 0; q.watching {
			g.watch(progress, silence)
		}
	})
}
