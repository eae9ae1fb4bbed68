package testenv

import "syscall"

// DieWithParent returns the attributes of a child process that is killed when this process ends.
// A test that panics or times out runs no cleanup that could kill it.
func DieWithParent() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
