package admission

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
)

// budgetSize is what a master transfers within the slack of another client's grant.
const budgetSize = 4 << 20

// Budget limits the bytes of the large values in flight. One that exceeds it passes alone.
type Budget struct {
	room  *semaphore.Weighted
	lease time.Duration
}

// NewBudget returns a budget that is also freed after a lease, so a stalled client cannot block it.
func NewBudget(lease time.Duration) Budget { return Budget{semaphore.NewWeighted(budgetSize), lease} }

// Wait waits for room in FIFO order. free may be called repeatedly, and is nil if ctx has ended first.
func (b Budget) Wait(ctx context.Context, bytes int) (free func()) {
	return b.take(bytes, func(n int64) bool { return b.room.Acquire(ctx, n) == nil })
}

// Try is Wait that returns nil instead of waiting.
func (b Budget) Try(bytes int) (free func()) { return b.take(bytes, b.room.TryAcquire) }

func (b Budget) take(bytes int, acquire func(int64) bool) (free func()) {
	if n := min(int64(bytes), budgetSize); acquire(n) {
		free = sync.OnceFunc(func() { b.room.Release(n) })
		time.AfterFunc(b.lease, free)
	}
	return free
}
