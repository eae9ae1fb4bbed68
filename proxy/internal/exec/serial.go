package exec

import "sync"

// serialQueue runs tasks one at a time and in order, off the caller's goroutine. The zero
// value is ready and idle.
type serialQueue struct {
	mu      sync.Mutex
	tasks   []func()
	running bool
}

// run queues a task. It never blocks.
func (q *serialQueue) run(task func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.tasks = append(q.tasks, task); !q.running {
		q.running = true
		go q.drain()
	}
}

func (q *serialQueue) drain() {
	for tasks := q.take(); tasks != nil; tasks = q.take() {
		for _, task := range tasks {
			task()
		}
	}
}

func (q *serialQueue) take() (tasks []func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	tasks, q.tasks = q.tasks, nil
	q.running = tasks != nil
	return tasks
}
