//go:build linux || darwin

package lockrun

import (
	"context"
	"errors"
	"os"
	"sync"
	"syscall"
	"time"
)

// supervise renews the lock until the job is over, and also returns the last error of a renewal.
// Whatever can block has its own goroutine, so that the runner can always stand in for the watchdog.
func (r *runner) supervise() (o outcome, watchdogDied bool, renewal error) {
	ctx, cancel := context.WithCancel(context.Background())
	var tasks sync.WaitGroup
	started := make(chan struct{})
	tasks.Go(func() { renewal = r.renew(ctx) })
	tasks.Go(func() { r.forwardSignals(ctx) })
	tasks.Go(func() { o = r.readEvents(sync.OnceFunc(func() { close(started) })) })
	watchdogDied, expired := r.awaitWatchdog()
	var survivors []process
	if watchdogDied {
		<-started
		survivors = r.takeOver()
	}
	cancel()
	tasks.Wait()
	if o.Expired = o.Expired || expired; watchdogDied {
		o.Survivors = describe(survivors)
	}
	return o, watchdogDied, renewal
}

func (r *runner) renew(ctx context.Context) error {
	err := r.lock.keep(ctx, func() { _ = r.setDeadlines(order{Deadlines: r.lease()}) })
	if errors.Is(err, errGone) { // there may already be another holder
		_ = r.setDeadlines(order{Deadlines: &deadlines{}})
	}
	return err
}

func (r *runner) lease() *deadlines {
	return &deadlines{Term: r.lock.renewed + r.cfg.termAt(), Kill: r.lock.renewed + r.cfg.killAt()}
}

// setDeadlines fails only if the watchdog has ended, which awaitWatchdog notices.
func (r *runner) setDeadlines(o order) error {
	r.killAt.Store(int64(o.Deadlines.Kill))
	return post(r.link, o)
}

func (r *runner) forwardSignals(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case s := <-r.signals:
			number, _ := s.(syscall.Signal)
			if number == syscall.SIGINT {
				r.gotInterrupt.Store(true)
			}
			_ = post(r.link, order{Forward: number})
		}
	}
}

// readEvents calls started once the command's ID is known, or never will be.
func (r *runner) readEvents(started func()) outcome {
	defer started()
	for e := range receive[event](r.link) {
		switch {
		case e.Outcome != nil:
			return *e.Outcome
		case e.Started != 0:
			r.command.Store(int64(e.Started))
			started()
		default:
			r.report(errors.New(e.Notice))
		}
	}
	return outcome{Expired: true} // an unknown outcome is no success
}

// awaitWatchdog kills the job at its deadline, in case the watchdog has stalled. It also reaps the
// other children, which process 1 must do.
func (r *runner) awaitWatchdog() (died, expired bool) {
	children, tick := catch(syscall.SIGCHLD), time.Tick(watchPeriod)
	var census <-chan time.Time
	if len(r.foreign) > 1 { // they may start others, and leave orphans
		census = time.Tick(time.Second)
	}
	for ended := false; ; {
		reap(func(pid int, status syscall.WaitStatus) {
			if pid == r.watchdog && hasEnded(status) {
				ended, died = true, exitCode(status) != 0
			} else if pid == r.watchdog {
				send(pid, syscall.SIGCONT)
			}
		})
		if ended {
			return died, expired
		}
		if now() >= time.Duration(r.killAt.Load()) {
			expired = true
			j := job{root: r.watchdog, command: int(r.command.Load())}
			signalAll(j.members(), syscall.SIGKILL)
		}
		select {
		case <-children:
		case <-tick:
		case <-census:
			r.noteForeign()
		}
	}
}

// prepareTakeover makes the runner the heir of the watchdog's children. It may have others already,
// as after "helper & exec redlock-proxy run".
func (r *runner) prepareTakeover() {
	adoptOrphans()
	r.noteForeign()
	r.terminal.lent = foreground(r.terminal.fd) == r.terminal.caller
}

// noteForeign lists the descendants that are not the watchdog's. Once the watchdog exits, the job's
// processes look the same, so the previous list stays.
func (r *runner) noteForeign() {
	self, _ := readProcess(os.Getpid())
	watchdog, _ := readProcess(r.watchdog)
	others := job{root: os.Getpid(), foreign: []process{watchdog}}
	found := append(others.members(), self)
	after, exists := readProcess(r.watchdog)
	watchdogAlive := exists && after.is(watchdog) && !after.exiting
	if watchdogAlive || r.foreign == nil {
		r.foreign = found
	}
}

// takeOver kills the job of a watchdog that has died.
func (r *runner) takeOver() (survivors []process) {
	j := job{root: os.Getpid(), command: int(r.command.Load()), foreign: r.foreign}
	defer r.terminal.reclaim(j.command)
	for end := now() + dying; ; time.Sleep(watchPeriod / 10) {
		rest := j.members()
		signalAll(rest, syscall.SIGKILL)
		if len(rest) == 0 || now() >= end {
			return rest
		}
		reap(func(int, syscall.WaitStatus) {})
	}
}
