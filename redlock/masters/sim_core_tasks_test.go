package masters

import (
	"context"
	"iter"
	"sync"
	"time"

	"redlock-proxy/redlock/masters/internal/task"
)

// A simProxy is the scheduler of its reconciler. Tasks are coroutines that only the event
// loop resumes, so one runs at a time and a seed still determines the schedule.

var simContext = context.Background()

// simTask is a coroutine.
type simTask struct {
	next  func() (struct{}, bool)
	yield func(struct{}) bool
	stop  func()
}

// simTasks are the coroutines of one schedule.
type simTasks struct {
	all     []*simTask
	running *simTask
}

// taskStopped is the panic that unwinds a task at the end of a schedule.
type taskStopped struct{}

func (ts *simTasks) spawn(run func()) *simTask {
	t := &simTask{}
	t.next, t.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if t.yield == nil {
				_ = recover() // taskStopped
			}
		}()
		t.yield = yield
		run()
	})
	ts.all = append(ts.all, t)
	return t
}

func (ts *simTasks) resume(t *simTask) {
	ts.running = t
	t.next()
	ts.running = nil
}

func (t *simTask) suspend() {
	if !t.yield(struct{}{}) {
		t.yield = nil
		panic(taskStopped{})
	}
}

func (ts *simTasks) stop() {
	for _, t := range ts.all {
		t.stop()
	}
}

func (p *simProxy) Start(task func()) {
	tasks := &p.s.tasks
	p.AfterFunc(0, func() { tasks.resume(tasks.spawn(task)) })
}

func (p *simProxy) All(n int, task func(i int)) {
	if n == 0 {
		return
	}
	p.Await(func(done func()) {
		left := n
		for i := range n {
			p.Start(func() {
				task(i)
				if left--; left == 0 {
					done()
				}
			})
		}
	})
}

func (p *simProxy) Await(begin func(done func())) {
	t := p.s.tasks.running
	begin(func() { p.resumeAfter(0, t) })
	t.suspend()
}

func (p *simProxy) Sleep(ctx context.Context, d time.Duration) error {
	t := p.s.tasks.running
	p.resumeAfter(p.s.thinned(d), t)
	t.suspend()
	return ctx.Err()
}

func (p *simProxy) resumeAfter(d time.Duration, t *simTask) {
	p.AfterFunc(d, func() { p.s.tasks.resume(t) })
}

// simMutex is the mutex of a reconciler. It suspends the tasks that wait for it.
type simMutex struct {
	p       *simProxy
	held    bool
	waiting []*simTask
}

func (p *simProxy) NewMutex() sync.Locker { return &simMutex{p: p} }

func (m *simMutex) Lock() {
	if t := m.p.s.tasks.running; m.held {
		if t == nil {
			panic("only a task can wait for the reconciler")
		}
		m.waiting = append(m.waiting, t)
		t.suspend()
	}
	m.held = true
}

func (m *simMutex) Unlock() {
	m.p.decided()
	if m.held = len(m.waiting) > 0; m.held {
		m.p.resumeAfter(0, m.waiting[0])
		m.waiting = m.waiting[1:]
	}
}

// simSignal wakes its task a moment after the notification.
type simSignal struct {
	p    *simProxy
	set  bool
	wake func() // ends the current wait; further calls do nothing
}

func (p *simProxy) NewSignal() task.Signal { return &simSignal{p: p, wake: func() {}} }

func (g *simSignal) Notify() {
	g.set = true
	g.wake()
}

func (g *simSignal) Wait(ctx context.Context, timeout time.Duration) error {
	t := g.p.s.tasks.running
	g.wake = sync.OnceFunc(func() { g.p.resumeAfter(g.p.s.between(0.01, 0.2), t) })
	if g.set {
		g.wake()
	} else if timeout > 0 {
		g.p.AfterFunc(timeout, g.wake)
	}
	t.suspend()
	g.set = false
	return ctx.Err()
}
