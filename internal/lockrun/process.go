//go:build linux || darwin

package lockrun

import (
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// forwarded are the signals that the runner passes to the command's process group.
var forwarded = []os.Signal{
	syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM,
	syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGWINCH,
}

// catchSignals leaves alone those that are ignored, as under nohup, so that the command inherits that.
func catchSignals() <-chan os.Signal {
	signals := make(chan os.Signal, len(forwarded))
	for _, s := range forwarded {
		if !signal.Ignored(s) {
			signal.Notify(signals, s)
		}
	}
	return signals
}

// children reports the state changes of the runner's two children.
type children struct {
	command, watchdog chan syscall.WaitStatus // their ends
	stopped           chan syscall.Signal     // the command's stops
}

// reap waits for every child, including orphans of the command, until none is left.
func reap(command, watchdog int) children {
	c := children{make(chan syscall.WaitStatus, 1), make(chan syscall.WaitStatus, 1), make(chan syscall.Signal, 1)}
	go func() {
		for {
			var status syscall.WaitStatus
			switch pid, err := syscall.Wait4(-1, &status, syscall.WUNTRACED, nil); {
			case errors.Is(err, syscall.EINTR):
			case err != nil:
				return
			case status.Exited() || status.Signaled():
				c.ended(status, pid == command, pid == watchdog)
			case pid == command:
				offer(c.stopped, status.StopSignal())
			}
		}
	}()
	return c
}

func (c children) ended(status syscall.WaitStatus, isCommand, isWatchdog bool) {
	if isCommand {
		offer(c.command, status)
	} else if isWatchdog {
		offer(c.watchdog, status)
	}
}

func offer[T any](to chan<- T, value T) {
	select {
	case to <- value:
	default:
	}
}

func exitCode(status syscall.WaitStatus) int {
	if status.Signaled() {
		return exitSignal + int(status.Signal())
	}
	return status.ExitStatus()
}

// signalGroup also continues a group that is to end, because a stopped process handles no signal.
func signalGroup(group int, s syscall.Signal) {
	_ = syscall.Kill(-group, s)
	if s == syscall.SIGTERM || s == syscall.SIGINT || s == syscall.SIGHUP {
		_ = syscall.Kill(-group, syscall.SIGCONT)
	}
}

// lingering is how long processes that the command left behind get to end by themselves, such as
// a tee that copies its last output.
const lingering = 250 * time.Millisecond

// stopGroup ends all processes of a group, with grace between SIGTERM and SIGKILL. It reports
// whether they are gone.
func stopGroup(group int, grace time.Duration) bool {
	if awaitGroup(group, lingering) {
		return true
	}
	if signalGroup(group, syscall.SIGTERM); awaitGroup(group, grace) {
		return true
	}
	_ = syscall.Kill(-group, syscall.SIGKILL)
	return awaitGroup(group, grace)
}

func awaitGroup(group int, timeout time.Duration) (gone bool) {
	for end := now() + timeout; !errors.Is(syscall.Kill(-group, 0), syscall.ESRCH); time.Sleep(5 * time.Millisecond) {
		if now() >= end {
			return false
		}
	}
	return true
}
