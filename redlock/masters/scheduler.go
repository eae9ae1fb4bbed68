package masters

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// scheduler runs the tasks of recovery: goroutines in production, coroutines in the simulation.
// A task may block only in its scheduler or in a [masterIO], and never while it holds a mutex.
type scheduler interface {
	// start runs a task concurrently.
	start(task func())
	// await calls begin and blocks until done has been called, which must happen once.
	await(begin func(done func()))
	// sleep waits for d, or returns the error of ctx.
	sleep(ctx context.Context, d time.Duration) error
}

// goroutines is the production scheduler.
type goroutines struct{ running *sync.WaitGroup }

func (g goroutines) start(task func()) { g.running.Go(task) }

func (goroutines) await(begin func(done func())) {
	done := make(chan struct{})
	begin(func() { close(done) })
	<-done
}

func (goroutines) sleep(ctx context.Context, d time.Duration) error { return sleep(ctx, d) }

// sleep waits in real time, or returns the error of ctx.
func sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// inParallel runs n tasks and waits for all of them. The first error cancels the others and is returned.
func inParallel(ctx context.Context, tasks scheduler, n int, task func(ctx context.Context, i int) error) error {
	if n == 0 {
		return nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var finished atomic.Int32
	tasks.await(func(done func()) {
		for i := range n {
			tasks.start(func() {
				if err := task(ctx, i); err != nil {
					cancel(err)
				}
				if int(finished.Add(1)) == n {
					done()
				}
			})
		}
	})
	return context.Cause(ctx)
}
