//go:build linux || darwin

package lockrun

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

// runner owns the processes. The lock belongs to the renewing goroutine while the command runs.
type runner struct {
	cfg     *Config
	lock    *lock
	signals <-chan os.Signal
	report  func(error)

	terminal terminal
	group    int      // the command's process ID
	orders   *os.File // to the watchdog
	children children
}

// Run acquires the lock, runs the command and releases the lock. It returns the command's exit code
// or one of its own, and passes errors to report. It takes over the process's signals and children,
// so the process must exit afterwards.
func Run(cfg *Config, report func(error)) (exitCode int) {
	runtime.LockOSThread() // see commandAttributes
	r := &runner{cfg: cfg, signals: catchSignals(), report: report, terminal: openTerminal()}
	r.lock = &lock{cfg: cfg, client: &client{proxies: cfg.Proxies, db: cfg.DB, name: runnerName()}}
	code, f := r.run()
	if f != nil {
		report(f.error)
		return f.code
	}
	return code
}

func (r *runner) run() (int, *failure) {
	path, err := exec.LookPath(r.cfg.Command[0])
	if err != nil {
		return 0, cannotStart(err)
	}
	watchdog, orders, err := startWatchdog()
	if err != nil {
		return 0, failf(ExitNotExecutable, "cannot start the watchdog: %w", err)
	}
	r.orders = orders
	var f *failure
	if s := r.interruptibly(func(ctx context.Context) { f = r.lock.acquire(ctx) }); s != 0 {
		f = failf(exitSignal+int(s), "stopped waiting for %q: %v", r.cfg.Key, s)
	}
	if f == nil {
		f = r.start(path, watchdog)
	}
	if f != nil {
		r.lock.abandon()
		return 0, f
	}
	return r.supervise()
}

func cannotStart(err error) *failure {
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		return &failure{ExitNotFound, err}
	}
	return &failure{ExitNotExecutable, err}
}

// interruptibly runs work while there is no command. A signal cancels it and is returned.
func (r *runner) interruptibly(work func(context.Context)) (interrupt syscall.Signal) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	done := make(chan struct{})
	go func() { work(ctx); close(done) }()
	for {
		select {
		case <-done:
			return interrupt
		case s := <-r.signals:
			if number, ok := s.(syscall.Signal); ok && number != syscall.SIGWINCH {
				interrupt = number
				cancel()
			}
		}
	}
}

func (r *runner) start(path string, watchdog int) *failure {
	if now() >= r.lock.renewed+r.cfg.termAfter() {
		return failf(ExitUnavailable, "the lease of %q ran out before the command started", r.cfg.Key)
	}
	environ := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, FenceVariable+"=") })
	attributes := &syscall.ProcAttr{
		Env:   append(environ, fmt.Sprintf("%s=%d", FenceVariable, r.lock.fence)),
		Files: []uintptr{0, 1, 2},
		Sys:   commandAttributes(),
	}
	r.terminal.prepare(attributes.Sys)
	pid, err := syscall.ForkExec(path, r.cfg.Command, attributes)
	if disableJobControl(); err != nil {
		r.terminal.reclaim(attributes.Sys.Foreground)
		return cannotStart(&fs.PathError{Op: "exec", Path: path, Err: err})
	}
	r.group = pid
	r.setDeadline()
	r.children = reap(pid, watchdog)
	return nil
}

// setDeadline passes the current lease to the watchdog. If that has ended, await stops the command.
func (r *runner) setDeadline() {
	_ = order{r.group, r.lock.renewed + r.cfg.termAfter(), r.lock.renewed + r.cfg.killAfter()}.write(r.orders)
}

// supervise renews the lock until the command's process group is gone, and then releases it.
func (r *runner) supervise() (int, *failure) {
	ctx, stopRenewing := context.WithCancel(context.Background())
	renewal := make(chan error, 1)
	go func() {
		err := r.lock.keep(ctx, r.setDeadline)
		if errors.Is(err, errGone) { // there may already be another holder
			_ = syscall.Kill(-r.group, syscall.SIGKILL)
		}
		renewal <- err
	}()
	status, watchdogEnded := r.await()
	gone := stopGroup(r.group, r.cfg.killAfter()-r.cfg.termAfter())
	r.terminal.pass(r.group, syscall.Getpgrp())
	stopRenewing()
	cause := <-renewal
	if !gone {
		return 0, failf(ExitLost, "cannot stop process group %d; %q is left to expire", r.group, r.cfg.Key)
	}
	if watchdogEnded || !r.dismissWatchdog() || errors.Is(cause, errGone) {
		r.lock.abandon()
		return 0, failf(ExitLost, "lost the lock %q and stopped the command: %w", r.cfg.Key, cmp.Or(cause, errNotRenewed))
	}
	return exitCode(status), r.finish()
}

var errNotRenewed = errors.New("the lease was not renewed in time, or the watchdog was killed")

// await forwards signals and the terminal until the command has ended.
func (r *runner) await() (status syscall.WaitStatus, watchdogEnded bool) {
	var stop syscall.Signal
	var retry <-chan time.Time
	for {
		select {
		case status = <-r.children.command:
			return status, watchdogEnded
		case <-r.children.watchdog:
			watchdogEnded = true
			_ = syscall.Kill(-r.group, syscall.SIGKILL)
			continue
		case s := <-r.signals:
			if number, ok := s.(syscall.Signal); ok {
				signalGroup(r.group, number)
			}
			continue
		case stop = <-r.children.stopped:
		case <-retry:
		}
		if retry = nil; !r.terminal.resume(r.group, stop) {
			retry = time.After(watchPeriod) // no signal tells a running job that it is in the foreground
		}
	}
}

// dismissWatchdog reports whether the watchdog never had to stop the command.
func (r *runner) dismissWatchdog() bool {
	_ = order{}.write(r.orders)
	return exitCode(<-r.children.watchdog) == 0
}

// finish releases the lock. A release that fails does not change the command's exit code.
func (r *runner) finish() *failure {
	var err error
	r.interruptibly(func(ctx context.Context) { err = r.lock.finish(ctx) })
	if errors.Is(err, errGone) {
		return failf(ExitLost, "lost the lock %q before the command ended: %w", r.cfg.Key, err)
	}
	if err != nil {
		r.report(fmt.Errorf("warning: %q is left to expire with its lease: %w", r.cfg.Key, err))
	}
	return nil
}
