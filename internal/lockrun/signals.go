//go:build linux || darwin

package lockrun

import (
	"os"
	"os/signal"
	"syscall"
	"time"
)

// forwarded are the signals that the runner passes on.
var forwarded = []os.Signal{
	syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM,
	syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGWINCH,
}

// catch leaves alone the signals that are ignored, as under nohup, so that the command inherits that.
func catch(which ...os.Signal) chan os.Signal {
	signals := make(chan os.Signal, 4*len(which))
	for _, s := range which {
		if !signal.Ignored(s) {
			signal.Notify(signals, s)
		}
	}
	return signals
}

// send signals a process, or a group if target is negative. It also continues a target that is
// to end, because a stopped process handles no signal.
func send(target int, s syscall.Signal) {
	_ = syscall.Kill(target, s)
	if s == syscall.SIGTERM || s == syscall.SIGINT || s == syscall.SIGHUP {
		_ = syscall.Kill(target, syscall.SIGCONT)
	}
}

// dieOfInterrupt ends this process by SIGINT, unless it ignores that or is process 1. Bash
// continues a script after Ctrl-C if the child exits in any other way, even with code 130.
func dieOfInterrupt() {
	if os.Getpid() == 1 || signal.Ignored(syscall.SIGINT) {
		return
	}
	signal.Reset(syscall.SIGINT)
	_ = syscall.Kill(os.Getpid(), syscall.SIGINT)
	time.Sleep(time.Second) // another thread may handle it
}

// reap reports the children that have ended or stopped, without waiting.
func reap(changed func(pid int, status syscall.WaitStatus)) {
	for {
		var status syscall.WaitStatus
		pid, _ := syscall.Wait4(-1, &status, syscall.WNOHANG|syscall.WUNTRACED, nil)
		if pid <= 0 {
			return
		}
		changed(pid, status)
	}
}

// await waits for the end of a child.
func await(pid int) (status syscall.WaitStatus) {
	for {
		if _, err := syscall.Wait4(pid, &status, 0, nil); err != syscall.EINTR {
			return status
		}
	}
}

func hasEnded(status syscall.WaitStatus) bool { return status.Exited() || status.Signaled() }

func exitCode(status syscall.WaitStatus) int {
	if status.Signaled() {
		return exitSignal + int(status.Signal())
	}
	return status.ExitStatus()
}
