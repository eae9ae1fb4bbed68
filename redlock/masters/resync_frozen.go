package masters

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock/internal/abstain"
	"redlock-proxy/resp/keyspace"
)

// In record format 4 a resync copies freezes like any record, with the locks frozen in them.

// groupOf returns the name of a key's group.
func groupOf(key string) string { return string(keyspace.Group([]byte(key))) }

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
	group := groupOf(key)
	_, ok := s.names.Load(group)
	return ok && group != key
}

// hasFormat4 reports whether the master's last record allows frozen keys.
func (p peer) hasFormat4() bool {
	p.u.mu.Lock()
	defer p.u.mu.Unlock()
	r, err := p.u.config.Parse(p.u.raw)
	return err == nil && r.Stage != stage.Split
}

// noteFreezes applies format 4 to keys that were just read, and has the register resolve
// those in dispute. The sources showed their records after the keys and overlap every
// majority, so no key was frozen if none of them has that format.
func (x *resyncer) noteFreezes(merged []found) {
	if !slices.ContainsFunc(x.sources, peer.hasFormat4) {
		return
	}
	need := x.to.u.need()
	for i := range merged {
		f := &merged[i]
		f.freezes = true
		if f.isAccepted() && f.acceptors < need {
			x.unchosen.add(f.key)
		}
		if f.record != nil && f.inDispute() && x.s.tidy != nil {
			x.s.tidy([]byte(f.key))
		}
	}
}

// write stores keys on the master. Where only that master has frozen the key of a string
// lock, it gets a frozen copy: the freeze could last as long as the lock.
func (x *resyncer) write(ctx context.Context, mode copyMode, keys []found) ([]string, error) {
	conflicts, err := x.to.io().store(ctx, mode, keys)
	if err != nil || len(conflicts) == 0 || x.bare || !keys[0].freezes {
		return conflicts, err
	}
	var again []found
	for _, f := range keys {
		if slices.Contains(conflicts, f.key) {
			if f.record == nil {
				f.record = bareFreeze
			}
			again = append(again, f)
		}
	}
	return x.to.io().store(ctx, mode, again)
}

var placeholderTag = tag{id: abstain.PlaceholderID}

func (t tag) isPlaceholder() bool { return t == placeholderTag }

func (x *resyncer) mayAbstain() bool {
	return x.s.stage() >= stage.Converting && !x.s.off.Abstain
}

// abstain is copyKeys for keys that stay unresolved, because only the master's lost vote could
// tell a lock from an orphan. It freezes each with a placeholder that lasts as long as any of
// its copies. The master then counts as silent for that key, and votes on all others.
func (x *resyncer) abstain(ctx context.Context, first int, names []string) (unresolved []string, err error) {
	mode := keepExisting
	if x.bare {
		mode = overwrite
	}
	for len(names) > 0 {
		keys, err := x.read(first, names)
		if err != nil {
			return nil, err
		}
		names = names[len(keys):]
		x.noteFreezes(keys)
		keys = withPlaceholders(keys, x.r.marker)
		if err := x.to.raiseHorizon(ctx, horizonOver(keys)); err != nil {
			return nil, err
		}
		conflicts, err := x.to.io().store(ctx, mode, keys)
		if err != nil {
			return nil, err
		}
		x.meter.add(len(keys) - len(conflicts))
		unresolved = append(unresolved, conflicts...)
	}
	return unresolved, nil
}

// withPlaceholders replaces the locks among keys, in place, and drops absent keys. The token
// must be new, or a decision about an earlier placeholder would void this one.
func withPlaceholders(keys []found, token string) []found {
	for i := range keys {
		if f := &keys[i]; f.copies > 0 {
			f.value, f.tag, f.record, f.freezes = token, placeholderTag, cmp.Or(f.record, bareFreeze), true
		}
	}
	return slices.DeleteFunc(keys, func(f found) bool { return f.record == nil })
}

// copyLateFreezes copies the freezes of values that the resync may have given a quorum. A
// source may have accepted such a value after its scan had passed the value's tagged keys,
// which would then be frozen only on a minority.
func (x *resyncer) copyLateFreezes(ctx context.Context) error {
	if !x.unchosen.filled.Load() {
		return nil
	}
	return inParallel(ctx, x.s.tasks, len(x.sources), func(ctx context.Context, source int) error {
		return x.scanners[source].names(KeyFilter{Type: typeHash}, func(page []string) error {
			page = slices.DeleteFunc(page, func(key string) bool { return !x.unchosen.hasTagOf(key) })
			unresolved, err := x.copyKeys(ctx, source, page, fillEmpty)
			if err != nil {
				return err
			}
			if err := x.retry(ctx, source, unresolved); err != nil {
				return err
			}
			return x.meter.scanned(ctx)
		})
	})
}
