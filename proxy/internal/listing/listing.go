// Package listing gives SCAN, DBSIZE and FLUSHDB an incremental view of the keys, also over
// implementations of proxy.Locks that can only list them all at once.
package listing

import (
	"context"

	"redlock-proxy/internal/count"
	"redlock-proxy/redlock/masters"
)

// Lister lists keys; see [masters.Cluster.Keys].
type Lister interface {
	Keys(ctx context.Context, db int, f masters.KeyFilter) ([]string, error)
}

// Scanner walks keys in bounded memory; see [masters.Cluster.Scan] and [masters.Cluster.Count].
type Scanner interface {
	Scan(ctx context.Context, db int, cursor uint64, f masters.KeyFilter) (keys []string, next uint64, err error)
	Count(ctx context.Context, db int, counts func(key string) bool) (int64, error)
}

var _ Scanner = (*masters.Cluster)(nil)

// Of returns l if it is a Scanner, and otherwise a Scanner with a single page.
func Of(l Lister) Scanner {
	if s, ok := l.(Scanner); ok {
		return s
	}
	return onePage{l}
}

type onePage struct{ Lister }

func (p onePage) Scan(ctx context.Context, db int, cursor uint64, f masters.KeyFilter) (keys []string, next uint64, err error) {
	if cursor == 0 {
		keys, err = p.Keys(ctx, db, f)
	}
	return keys, 0, err
}

func (p onePage) Count(ctx context.Context, db int, counts func(key string) bool) (n int64, err error) {
	keys, err := p.Keys(ctx, db, masters.KeyFilter{})
	return int64(count.Func(keys, func(key *string) bool { return counts(*key) })), err
}
