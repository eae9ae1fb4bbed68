package admission

import (
	"hash/maphash"
	"sync/atomic"
)

// sharing is how many further tasks on a busy group count as one round.
const sharing = 8

var seed = maphash.MakeSeed()

// tasks counts the register's tasks. Counting rounds would miss those that are between two
// rounds, or wait for their group while their time runs.
type tasks struct {
	weight  atomic.Int64       // sharing for each round
	byGroup [4096]atomic.Int32 // by hash; a collision admits a little more
}

func (t *tasks) rounds() int64 { return t.weight.Load() / sharing }

// Task is a counted task.
type Task struct{ bucket, weight int32 }

// BeginTask counts a task on a number of groups, given the first. It never blocks.
func (g *Gate) BeginTask(first []byte, groups int) Task {
	t := Task{int32(maphash.Bytes(seed, first) % uint64(len(g.tasks.byGroup))), int32(groups)}
	if g.tasks.byGroup[t.bucket].Add(1) == 1 {
		t.weight *= sharing
	}
	g.tasks.weight.Add(int64(t.weight))
	return t
}

// EndTask ends a task.
func (g *Gate) EndTask(t Task) {
	g.tasks.byGroup[t.bucket].Add(-1)
	g.tasks.weight.Add(-int64(t.weight))
	g.dispatch()
}
