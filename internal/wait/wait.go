// Package wait puts goroutines to sleep and wakes them.
package wait

import (
	"context"
	"time"
)

// Sleep waits for d, which may be negative, or returns the error of ctx.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Notify wakes the receiver of a buffered channel. It does not block.
func Notify(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
