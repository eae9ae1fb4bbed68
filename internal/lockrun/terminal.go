//go:build linux || darwin

package lockrun

import (
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"
)

// terminal is the controlling terminal. Only its foreground process group may read it.
// The command gets it at once if that is its input and output. In a pipeline, other programs may
// need it, so the command gets it only when it is stopped for using it.
type terminal struct {
	fd     int  // negative without a terminal
	caller int  // the runner's process group; 0 if that is in another PID namespace
	lent   bool // the command has been given the foreground
}

// The exit codes of the witness; see startWitness.
const (
	sawNothing   = iota
	sawInterrupt // from a process
	sawCtrlC
)

// dismissal ends the witness. Its number is above SIGINT's, so a pending SIGINT is read first.
const dismissal = syscall.SIGXFSZ

func openTerminal(caller int) terminal {
	fd, _ := unix.Open("/dev/tty", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	return terminal{fd: fd, caller: caller}
}

// foreground returns the foreground group, or -1 if fd is not the controlling terminal.
func foreground(fd int) int {
	group, err := unix.IoctlGetInt(fd, unix.TIOCGPGRP)
	if err != nil {
		return -1
	}
	return group
}

// prepare has an interactive command start in the foreground.
func (t *terminal) prepare(attributes *syscall.SysProcAttr) {
	if t.fd >= 0 && foreground(syscall.Stdin) == t.caller && foreground(syscall.Stdout) == t.caller {
		attributes.Foreground = true
		attributes.Ctty = t.fd
		t.lent = true
	}
}

// disableJobControl keeps this process running in the background. It must follow the start of its
// child, which would inherit it.
func disableJobControl() {
	signal.Ignore(syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU)
}

// reclaim returns the foreground to the caller, from the command's group or from one that has ended.
func (t *terminal) reclaim(command int) {
	group := foreground(t.fd)
	if group <= 1 {
		return
	}
	if group == command || t.lent && groupHasEnded(group) {
		_ = unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, t.caller)
	}
}

func groupHasEnded(group int) bool { return syscall.Kill(-group, 0) == syscall.ESRCH }

// resume continues a command that job control has stopped. It reports false if the command needs
// the terminal while the runner is in the background. Ctrl-Z is undone, because the shell would
// wait for a runner that does not stop, and a runner that stops would lose the lock.
func (t *terminal) resume(group int, cause syscall.Signal) bool {
	switch cause {
	case syscall.SIGTSTP:
	case syscall.SIGTTIN, syscall.SIGTTOU:
		if foreground(t.fd) != t.caller || unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, group) != nil {
			return false
		}
		t.lent = true
	default:
		return true // whoever sent SIGSTOP will continue the command
	}
	_ = syscall.Kill(-group, syscall.SIGCONT)
	return true
}
