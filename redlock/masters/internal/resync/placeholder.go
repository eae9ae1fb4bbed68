package resync

import (
	"cmp"
	"context"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/masters/internal/replica"
	"strings"
	"sync"
)

// If the sources dispute a key, only the target's lost vote could tell a lock from an orphan. In
// format 4 the resync freezes such a key with a placeholder that lasts as long as any of its
// copies. The target then counts as silent for that key, and votes on all others.

// abstain writes a placeholder at each key that the sources dispute, or where their lock meets one
// that the sweep has kept. It returns the other keys.
//
// A placeholder replaces even a durable master's copy, which may come from an old disk image.
func (x *resyncer) abstain(ctx context.Context, p pass, names []string, kept map[string]bool) (unresolved []string, err error) {
	for len(names) > 0 {
		merged, err := x.read(p, names)
		if err != nil {
			return nil, err
		}
		var placeholders []replica.Merged
		for i, f := range merged {
			if f.InDispute() || f.Copies > 0 && kept[f.Key] {
				placeholders = append(placeholders, placeholderFor(f, x.Marker))
				x.placeholders.add(f.Key)
			} else {
				unresolved = append(unresolved, names[i])
			}
		}
		names = names[len(merged):]
		conflicts, err := x.store(ctx, p, placeholders)
		if err != nil {
			return nil, err
		}
		unresolved = append(unresolved, conflicts...)
	}
	return unresolved, nil
}

// placeholderFor replaces the lock of a key. The token must be new, or a decision about an
// earlier placeholder would void this one.
func placeholderFor(f replica.Merged, token string) replica.Merged {
	f.Value = token
	f.Tag = codec.PlaceholderTag
	f.Record = cmp.Or(f.Record, replica.BareFreeze)
	f.Freezes = true
	return f
}

// notePlaceholders remembers the placeholders that the target has from an earlier resync.
func (x *resyncer) notePlaceholders(own []replica.Copy) {
	for i := range own {
		if l := own[i].Frozen; l != nil && l.Tag.IsPlaceholder() {
			x.placeholders.add(own[i].Key)
		}
	}
}

// tidyPlaceholders has the register decide the keys with a placeholder. It allows a round for the
// target's admission, because the register sees only the placeholders of voting masters.
func (x *resyncer) tidyPlaceholders() {
	names, tidy := x.placeholders.names, x.Tidy
	if len(names) == 0 || tidy == nil || x.Off.Tidy {
		return
	}
	x.Clock.AfterFunc(x.Times.RoundsEnd(), func() {
		for _, name := range names {
			tidy([]byte(name))
		}
	})
}

// maxListBytes bounds a nameList. The scrub finds the placeholders that do not fit.
const maxListBytes = 2 << 20

// nameList is a bounded list of keys. Its methods are safe for concurrent use.
type nameList struct {
	mu    sync.Mutex
	names []string
	bytes int
}

func (l *nameList) hasAll(names []string) bool {
	missing := make(map[string]bool, len(names))
	for _, name := range names {
		missing[name] = true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range l.names {
		delete(missing, name)
	}
	return len(missing) == 0
}

func (l *nameList) add(name string) {
	const stringHeader = 16
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bytes < maxListBytes {
		l.names, l.bytes = append(l.names, strings.Clone(name)), l.bytes+len(name)+stringHeader
	}
}
