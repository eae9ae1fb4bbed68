package admission

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestBudgetWaitsForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lease = time.Second
		budget, began := NewBudget(lease), time.Now()
		reserve := func(bytes int, want time.Duration) func() {
			t.Helper()
			free := budget.Wait(t.Context(), bytes)
			if got := time.Since(began); got != want {
				t.Errorf("%d bytes passed after %v, want %v", bytes, got, want)
			}
			return free
		}
		reserve(1<<20, 0)
		reserve(1<<20, 0)
		free := reserve(16<<20, lease) // nobody frees the first two
		free()
		free()
		reserve(16<<20, lease)

		ctx, cancel := context.WithTimeout(t.Context(), lease/2)
		defer cancel()
		if budget.Wait(ctx, 1) != nil || budget.Try(1) != nil {
			t.Error("a full budget has admitted a caller")
		}
	})
}
