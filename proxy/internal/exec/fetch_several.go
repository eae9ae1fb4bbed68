package exec

import (
	"sync"

	"redlock-proxy/internal/admission"
	"redlock-proxy/proxy/internal/pipeline"
	"redlock-proxy/redlock"
)

// A script or a transaction reads all its keys in one swap, whose answer cannot be divided. If the
// values of many keys exceed the budget, the job reads them one by one instead, and then repeats the
// swap. The masters withhold the values again, but the grant IDs show that they have not changed.

// maxPrefetches is how often a job does that. If keys keep changing, it then asks for all values at once.
const maxPrefetches = 3

// prefetched is what a job has read key by key.
type prefetched struct {
	values redlock.KnownValues
	tries  int
}

// mayPrefetch reports whether the job's only swap should get so many bytes of values key by key.
func (j *job) mayPrefetch(size int) bool {
	return j.maxValue() != 0 && size > admission.BudgetSize && j.prefetched.tries < maxPrefetches
}

func (j *job) restartAfterPrefetch(f *pipeline.Fetch, size int) {
	free := j.engine.collecting.Wait(j.conn.pipe.Context(), size)
	if free == nil {
		return
	}
	defer free()
	reads := j.readBriefly(&j.ops[0].Swap)
	j.fetchEach(f, reads)
	j.prefetched.update(reads)
	switch state := j.conn.pipe.State(); {
	case state.Dead:
	case state.Gone && j.acquiresString():
		j.voted()
	default:
		j.repeatSwap()
	}
}

// readBriefly reads each key of a swap by itself. That yields the sizes of the values that are not known yet.
func (j *job) readBriefly(swap *redlock.Swap) []redlock.Op {
	reads := make([]redlock.Op, swap.Keys())
	var arrived sync.WaitGroup
	arrived.Add(len(reads))
	for k := range reads {
		reads[k] = redlock.Op{
			Swap: redlock.Swap{Key: swap.Part(k).Key, Shows: true}, Unified: true, Origin: j.absenceOrigin(),
			Brief: true, MaxValue: j.maxValue(), Known: j.prefetched.values,
			Done: func(*redlock.Op) { arrived.Done() },
		}
		j.q.Start(&reads[k], 0)
	}
	arrived.Wait()
	for k := range reads {
		j.q.Settle(&reads[k])
	}
	return reads
}

// update replaces the values with a new map, because a slow master's answer may still consult the old one.
func (p *prefetched) update(reads []redlock.Op) {
	p.values = make(redlock.KnownValues, len(reads))
	p.tries++
	for i := range reads {
		switch read := &reads[i]; {
		case read.Outcome.Err != nil, len(read.Outcome.State.Value) <= int(read.MaxValue):
		case read.Outcome.State.ID == 0: // nothing would show that it is unchanged
			p.values, p.tries = nil, maxPrefetches
			return
		default:
			p.values[string(read.Swap.Key)] = read.Outcome.State
		}
	}
}
