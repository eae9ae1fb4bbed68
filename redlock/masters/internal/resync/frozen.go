package resync

import (
	"context"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/masters/internal/task"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// In record format 4 a resync copies freezes like any record, with the locks frozen in them.

// groupSet is a set of group names that is safe for concurrent use.
type groupSet struct {
	names  sync.Map
	filled atomic.Bool
}

func (s *groupSet) add(group string) {
	s.names.Store(strings.Clone(group), nil)
	s.filled.Store(true)
}

// hasTagOf reports whether key is a tagged key of a group in the set.
func (s *groupSet) hasTagOf(key string) bool {
	group := replica.GroupOf(key)
	_, ok := s.names.Load(group)
	return ok && group != key
}

// noteFreezes applies format 4 to keys that were just read, and has the register resolve
// those in dispute. The sources showed their records after the keys and overlap every
// majority, so no key was frozen if none of them has that format.
func (x *resyncer) noteFreezes(merged []replica.Merged) {
	if !slices.ContainsFunc(x.Sources, Source.HasFormat4) {
		return
	}
	need := x.To.Need()
	for i := range merged {
		f := &merged[i]
		f.Freezes = true
		if f.IsAccepted() && f.Acceptors < need {
			x.unchosen.add(f.Key)
		}
		if f.Record != nil && f.InDispute() && x.Tidy != nil {
			x.Tidy([]byte(f.Key))
		}
	}
}

// write stores keys on the target. Where only the target has frozen the key of a string lock, it
// gets a frozen copy: the freeze could last as long as the lock. A bare target's freeze is
// overwritten at the next try instead.
func (x *resyncer) write(ctx context.Context, mode replica.CopyMode, keys []replica.Merged) ([]string, error) {
	guard := x.guard()
	conflicts, err := x.To.IO().Store(ctx, guard, mode, keys)
	if err != nil || len(conflicts) == 0 {
		return conflicts, err
	}
	if guard.Bare() || !keys[0].Freezes { // noteFreezes sets Freezes on all keys, or in format 3 on none
		return conflicts, nil
	}
	var again []replica.Merged
	for _, f := range keys {
		if slices.Contains(conflicts, f.Key) {
			if f.Record == nil {
				f.Record, f.JoinsFreeze = replica.BareFreeze, true
			}
			again = append(again, f)
		}
	}
	return x.To.IO().Store(ctx, guard, mode, again)
}

// copyLateFreezes copies the freezes of values that the resync may have given a quorum. A
// source may have accepted such a value after its scan had passed the value's tagged keys,
// which would then be frozen only on a minority.
func (x *resyncer) copyLateFreezes(ctx context.Context) error {
	if !x.unchosen.filled.Load() {
		return nil
	}
	return task.InParallel(ctx, x.Tasks, len(x.Sources), func(ctx context.Context, source int) error {
		var unresolved []string
		err := x.scanners[source].Names(replica.KeyFilter{Type: replica.TypeHash}, func(page []string) (err error) {
			page = slices.DeleteFunc(page, func(key string) bool { return !x.unchosen.hasTagOf(key) })
			unresolved, err = x.copyPage(ctx, source, page, unresolved)
			return err
		})
		if err != nil {
			return err
		}
		if x.placeholders.hasAll(unresolved) { // the scan has already waited for these disputes
			if unresolved, err = x.abstain(ctx, pass{source: source, mode: replica.Overwrite}, unresolved, nil); err != nil {
				return err
			}
		}
		return x.retry(ctx, source, unresolved)
	})
}
