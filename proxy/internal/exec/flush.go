package exec

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"redlock-proxy/proxy/admin"
	"redlock-proxy/proxy/internal/listing"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters"
	"redlock-proxy/redlock/register"
	"redlock-proxy/resp/commands"
	"redlock-proxy/resp/keyspace"
)

// flushedAtOnce is how many keys are deleted at a time.
const flushedAtOnce = 256

// Flush deletes, as DEL does, the keys of a database for which may returns true.
func (e *Engine) Flush(ctx context.Context, locks admin.Masters, db int, may func(key string) bool) error {
	q, err := e.Quorum(db)
	if err != nil {
		return err
	}
	r, err := e.Register(db)
	if err != nil {
		return err
	}
	for cursor := uint64(0); ; {
		var keys []string
		if keys, cursor, err = listing.Of(locks).Scan(ctx, db, cursor, masters.KeyFilter{}); err != nil {
			return err
		}
		for some := range slices.Chunk(slices.DeleteFunc(keys, func(key string) bool { return !may(key) }), flushedAtOnce) {
			if err := deleteKeys(q, r, some); err != nil {
				return err
			}
		}
		if cursor == 0 {
			return nil
		}
	}
}

// deleteKeys deletes keys wherever they are stored. It never deletes a group's record
// directly: the masters would forget their promises, and one that missed the deletion
// would bring the old value back.
func deleteKeys(q Quorum, r *register.Register, keys []string) error {
	remove := redlock.Leaf{Effect: redlock.Delete}
	ops, err := swapEach(q, keys, redlock.Swap{Other: remove})
	if err != nil {
		return err
	}
	groups := map[string][][]byte{}
	for i := range ops {
		if key := ops[i].Swap.Key; ops[i].Outcome.Case == redlock.CaseWrong || commands.IsElsewhere(key) {
			group := string(keyspace.Group(key))
			groups[group] = append(groups[group], key)
		}
	}
	if err := deleteInGroups(q, r, groups); err != nil {
		return err
	}
	foreign, err := foreignKeys(r, ops)
	if err == nil {
		_, err = swapEach(q, foreign, redlock.Swap{Wrong: remove})
	}
	return err
}

// deleteInGroups deletes the given keys of each group.
func deleteInGroups(q Quorum, r *register.Register, groups map[string][][]byte) error {
	results := make(chan error, len(groups))
	for group, keys := range groups {
		op := keysOp(q, []byte(group), func(k *keyspace.Keys) any {
			return k.Do(append([][]byte{[]byte("del")}, keys...), time.Now())
		}, func(_ register.Result, err error) { results <- err })
		op.ReadOnly = true // leaves no promise behind where there is no group
		r.Do(op)
	}
	var first error
	for range groups {
		if err := <-results; !errors.Is(err, register.ErrString) && !errors.Is(err, register.ErrForeign) {
			first = cmp.Or(first, err)
		}
	}
	return first
}

// foreignKeys returns the keys of ops that hold neither a string nor a group's record.
func foreignKeys(r *register.Register, ops []redlock.Op) (foreign []string, first error) {
	errs := make([]error, len(ops))
	var pending sync.WaitGroup
	for i := range ops {
		if ops[i].Outcome.Case != redlock.CaseWrong {
			continue
		}
		pending.Add(1)
		r.Do(&register.Op{
			Group: ops[i].Swap.Key, ReadOnly: true,
			Run:  func([]byte, time.Duration) register.Result { return register.Result{} },
			Done: func(_ register.Result, err error) { errs[i] = err; pending.Done() },
		})
	}
	pending.Wait()
	for i, err := range errs {
		if errors.Is(err, register.ErrForeign) {
			foreign = append(foreign, string(ops[i].Swap.Key))
		} else if !errors.Is(err, register.ErrString) {
			first = cmp.Or(first, err)
		}
	}
	return foreign, first
}

// swapEach runs a swap that grants nothing on each key, and waits for the outcomes.
func swapEach(q Quorum, keys []string, swap redlock.Swap) (ops []redlock.Op, err error) {
	var undecided sync.WaitGroup
	undecided.Add(len(keys))
	ops = make([]redlock.Op, len(keys))
	for i, key := range keys {
		swap.Key = []byte(key)
		ops[i].Swap, ops[i].Done = swap, func(*redlock.Op) { undecided.Done() }
		q.Start(&ops[i], 0)
	}
	undecided.Wait()
	for i := range ops {
		q.Claim(&ops[i]) // holds: nothing was granted
		q.Settle(&ops[i])
		err = cmp.Or(err, ops[i].Outcome.Err)
	}
	return ops, err
}
