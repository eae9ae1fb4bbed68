package lockrun

import (
	"errors"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// startCommand starts the command, and puts the witness into its group. That must happen before the
// group gets the terminal, or a Ctrl-C could pass unnoticed. ForkExec cannot pause between the two,
// so a command in the foreground begins as this program; see becomeCommand.
func (w *watchdog) startCommand(attributes *syscall.ProcAttr) (pid int, err error) {
	var starter *os.File
	if w.job.witness != 0 && attributes.Sys.Foreground {
		pid, starter, err = startSelf("/proc/self/exe", attributes.Env, commandAttributes())
		defer func() { _ = starter.Close() }()
	} else {
		pid, err = spawn(w.Command, attributes, syscall.ForkExec)
	}
	if err == nil && w.job.witness != 0 {
		_ = syscall.Setpgid(w.job.witness, pid)
	}
	if err != nil || starter == nil {
		return pid, err
	}
	_ = post(starter, order{Become: &w.launch})
	select {
	case e := <-receive[event](starter): // a successful exec closes the link
		if e.Outcome != nil {
			await(pid)
			return pid, e.Outcome.StartError
		}
	case <-time.After(w.Term - now()):
	}
	return pid, nil
}

// becomeCommand takes the terminal and executes the command, or reports why it cannot. The calling
// goroutine must be locked to its thread, whose settings the command inherits.
func becomeCommand(link *os.File, l *launch) {
	_ = unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(syscall.SIGKILL), 0, 0, 0)
	var blocked, previous unix.Sigset_t
	blocked.Val[0] = 1 << (syscall.SIGTTOU - 1)
	if foreground(syscall.Stdin) == l.CallerGroup && unix.PthreadSigmask(unix.SIG_BLOCK, &blocked, &previous) == nil {
		_ = unix.IoctlSetPointerInt(syscall.Stdin, unix.TIOCSPGRP, os.Getpid())
		_ = unix.PthreadSigmask(unix.SIG_SETMASK, &previous, nil)
	}
	_, err := spawn(l.Command, nil, func(path string, args []string, _ *syscall.ProcAttr) (int, error) {
		return 0, syscall.Exec(path, args, os.Environ())
	})
	failed := outcome{StartError: syscall.EINVAL}
	errors.As(err, &failed.StartError)
	_ = post(link, event{Outcome: &failed})
}
