package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"redlock-proxy/integration/compare/internal/history"
)

// beat is the period at which workers wake, like scheduled jobs. A fault begins just after a beat, so
// it meets many commands in flight although the machine is not saturated.
const beat = 250 * time.Millisecond

// role is how a worker uses its lock.
type role string

const (
	contended role = "contended" // with the library's other instance
	elected   role = "elected"   // also contended, but the winner holds it until the end
	private   role = "private"
	// fresh uses a new key at every beat. It gets grants even if all other locks are left held.
	fresh role = "fresh"
)

// roles returns the workers of each of a library's clients.
func (l library) roles() []role {
	return append(slices.Repeat([]role{contended}, l.contended), private, private, private, private, elected, fresh)
}

// worker is a thread of an application.
type worker struct {
	observer *observer
	client   *client
	thread   *thread
	role     role
	number   int
	random   *rand.Rand
	err      error // why the thread is unusable
}

// run uses locks until ctx ends. It repeats no call: a failed release is over, as in most applications.
func (w *worker) run(ctx context.Context) error {
	defer w.thread.close()
	for cycle := 0; ctx.Err() == nil && w.err == nil; cycle++ {
		name := w.lockName(cycle)
		if !w.call(name, history.Acquire, w.client.id, name) {
			w.rest(ctx)
			continue
		}
		w.hold(ctx)
		if ctx.Err() != nil {
			w.observer.checkHeld(w.client, name)
		}
		w.call(name, history.Release)
		// A late release harms a worker that locks again at once.
		if locksAgain := w.role != fresh && w.random.IntN(2) == 0; !locksAgain {
			w.rest(ctx)
		}
	}
	if errors.Is(w.err, os.ErrDeadlineExceeded) {
		return nil // the library hangs, which counts as its error
	}
	return w.err
}

func (w *worker) lockName(cycle int) string {
	switch w.role {
	case fresh:
		return fmt.Sprintf("%s:%s-%d", w.client.name, w.role, cycle)
	case private:
		return fmt.Sprintf("%s:%s-%d", w.client.name, w.role, w.number)
	default:
		return fmt.Sprintf("%s:%s-%d", w.client.library.name, w.role, w.number)
	}
}

// call reports whether the library has answered yes.
func (w *worker) call(name string, op history.Op, args ...any) bool {
	call := history.Call{Client: w.client.name, Op: op, Began: time.Now()}
	call.Answer, w.err = w.thread.call(w.observer.deadline(), append([]any{op}, args...)...)
	if w.err != nil {
		call.Answer = "error no answer before the end of the trial"
	}
	w.observer.record(w.client.library, name, call)
	return call.Answer == history.Yes
}

func (w *worker) hold(ctx context.Context) {
	switch w.role {
	case fresh:
	case elected:
		<-ctx.Done()
	default:
		w.sleep(ctx, 1+w.random.IntN(5))
	}
}

func (w *worker) rest(ctx context.Context) {
	if w.role == fresh {
		w.sleep(ctx, 1)
	} else {
		w.sleep(ctx, 1+w.random.IntN(4))
	}
}

func (w *worker) sleep(ctx context.Context, beats int) {
	select {
	case <-time.After(time.Duration(beats)*beat - time.Since(w.observer.began)%beat):
	case <-ctx.Done():
	}
}
