//go:build linux || darwin

package lockrun

import (
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"
)

// terminal is the runner's controlling terminal. Only its foreground process group may read it.
// The command gets it at once if that is its input and output. In a pipeline, other programs may
// need it, so the command gets it only when it is stopped for using it.
type terminal struct {
	fd int // negative without a terminal
}

func openTerminal() terminal {
	fd, _ := unix.Open("/dev/tty", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	return terminal{fd}
}

// inForeground reports whether fd is the controlling terminal, with that group in the foreground.
func inForeground(fd, group int) bool {
	foreground, err := unix.IoctlGetInt(fd, unix.TIOCGPGRP)
	return err == nil && foreground == group
}

// prepare has an interactive command start in the foreground.
func (t terminal) prepare(attributes *syscall.SysProcAttr) {
	if own := syscall.Getpgrp(); t.fd >= 0 && inForeground(syscall.Stdin, own) && inForeground(syscall.Stdout, own) {
		attributes.Foreground, attributes.Ctty = true, t.fd
	}
}

// disableJobControl keeps the runner renewing in the background. It must follow the start of the
// command, which would inherit it.
func disableJobControl() {
	signal.Ignore(syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU)
}

// pass moves the foreground from one group to another, and reports whether it did.
func (t terminal) pass(from, to int) bool {
	return inForeground(t.fd, from) && unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, to) == nil
}

// reclaim takes the foreground back from a command that got it but could not be executed.
func (t terminal) reclaim(given bool) {
	if given {
		_ = unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, syscall.Getpgrp())
	}
}

// resume continues a command that job control has stopped. It reports false if the command needs
// the terminal while the runner is in the background. Ctrl-Z is undone, because the shell would
// wait for a runner that does not stop, and a runner that stops would lose the lock.
func (t terminal) resume(group int, cause os.Signal) bool {
	if cause == syscall.SIGSTOP {
		return true // whoever sent it will continue the command
	}
	if cause != syscall.SIGTSTP && !t.pass(syscall.Getpgrp(), group) {
		return false
	}
	_ = syscall.Kill(-group, syscall.SIGCONT)
	return true
}
