package keystore

import (
	"slices"
	"sync"
)

// scheduler keeps a store's transactions out of each other's way. Tasks that wait for the same
// groups share the next transaction, so contention makes batches larger rather than retries
// more frequent.
type scheduler struct {
	mu      sync.Mutex
	queue   []*Task
	claimed map[string]uint64 // the running transaction of each group
}

const (
	maxBatch       = 128 // tasks that share a transaction
	maxBatchGroups = 128 // their groups; a task with more runs alone
)

// schedule queues a task for a transaction on its wanted keys.
func (s *Store) schedule(t *Task) {
	s.scheduler.mu.Lock()
	s.scheduler.queue = append(s.scheduler.queue, t)
	s.scheduler.mu.Unlock()
	s.dispatch()
}

// finished frees the groups of a transaction, and puts some of its tasks first in the queue.
func (s *Store) finished(x *transaction, again []*Task) {
	c := &s.scheduler
	c.mu.Lock()
	for _, group := range x.claimed {
		delete(c.claimed, group)
	}
	c.queue = append(again, c.queue...)
	c.mu.Unlock()
	s.dispatch()
}

// dispatch starts transactions for the queued tasks whose groups are free.
func (s *Store) dispatch() {
	for {
		x := &transaction{s: s, id: s.newID(), wanted: keyMap{}, held: snapshots{}}
		s.fill(x)
		if len(x.tasks) == 0 {
			return
		}
		x.acquire()
	}
}

// fill adds queued tasks to a transaction, and fails those that no transaction can take.
func (s *Store) fill(x *transaction) {
	for _, t := range s.take(x) {
		if len(t.wanted) > MaxGroups {
			t.Done(Result{}, tooManyGroups(MaxGroups))
		} else {
			t.Done(Result{}, t.overdueError())
		}
	}
}

// take moves tasks from the queue to x. None overtakes an earlier one on any of its groups, and
// none uses a group that x has already read.
func (s *Store) take(x *transaction) (refused []*Task) {
	c := &s.scheduler
	c.mu.Lock()
	defer c.mu.Unlock()
	awaited := map[string]bool{}
	join := func(t *Task) bool {
		free := len(x.tasks) == 0 || len(x.tasks) < maxBatch && len(x.wanted)+len(t.wanted) <= maxBatchGroups
		for group := range t.wanted {
			free = free && c.isAvailable(group, x) && !awaited[group]
		}
		if free {
			x.tasks = append(x.tasks, t)
			x.wanted.merge(t.wanted)
		}
		return free
	}
	c.queue = slices.DeleteFunc(c.queue, func(t *Task) bool {
		switch {
		case len(t.wanted) > MaxGroups || s.overdue(t):
			refused = append(refused, t)
		case join(t):
			for _, f := range t.unit {
				if !join(f) {
					break
				}
			}
		default:
			for group := range t.wanted {
				awaited[group] = true
			}
			return false
		}
		return true
	})
	for _, group := range x.wanted.groups() {
		if c.claimed[group] == 0 {
			c.claimed[group], x.claimed = x.id, append(x.claimed, group)
		}
	}
	return refused
}

// isAvailable reports whether a task that joins x may use a group. No other transaction may have claimed
// it, and x must not have read it yet, because that read could be older than the task. c.mu is locked.
func (c *scheduler) isAvailable(group string, x *transaction) bool {
	claimedByOther := c.claimed[group] != 0 && c.claimed[group] != x.id
	return !claimedByOther && x.held[group] == nil
}

// runs reports whether an intent belongs to a transaction of this store.
func (s *Store) runs(in *intent) bool {
	s.scheduler.mu.Lock()
	defer s.scheduler.mu.Unlock()
	return s.scheduler.claimed[string(in.Primary)] == in.ID
}
