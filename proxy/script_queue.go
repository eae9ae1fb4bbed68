package proxy

import "sync"

// scriptQueue runs the Lua that a connection's replies need. Outcomes arrive on a master's
// I/O goroutine, where a slow script would stall every client. Tasks run one at a time and
// in order, so pipelined scripts publish in order. The zero value is ready and idle.
type scriptQueue struct {
	mu      sync.Mutex
	tasks   []func()
	running bool
}

// run queues a task. It never blocks.
func (q *scriptQueue) run(task func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.tasks = append(q.tasks, task); !q.running {
		q.running = true
		go q.drain()
	}
}

func (q *scriptQueue) drain() {
	for tasks := q.take(); tasks != nil; tasks = q.take() {
		for _, task := range tasks {
			task()
		}
	}
}

func (q *scriptQueue) take() (tasks []func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	tasks, q.tasks, q.running = q.tasks, nil, q.tasks != nil
	return tasks
}
