package admission

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
)

// Budget waits in FIFO order until a large value may be in flight. One that exceeds the budget
// passes alone. free may be called repeatedly, and is nil if ctx has ended first.
type Budget func(ctx context.Context, bytes int) (free func())

// NewBudget returns a budget that is also freed after a lease, so a stalled client cannot block it.
func NewBudget(lease time.Duration) Budget {
	const limit = 4 << 20 // a master transfers so much within the slack of another client's grant
	room := semaphore.NewWeighted(limit)
	return func(ctx context.Context, bytes int) (free func()) {
		if n := min(int64(bytes), limit); room.Acquire(ctx, n) == nil {
			free = sync.OnceFunc(func() { room.Release(n) })
			time.AfterFunc(lease, free)
		}
		return free
	}
}
