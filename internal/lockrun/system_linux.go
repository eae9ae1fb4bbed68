package lockrun

import (
	"syscall"

	"golang.org/x/sys/unix"
)

const suspendAwareClock = unix.CLOCK_BOOTTIME

// commandAttributes also makes the runner the parent of the command's orphans. Otherwise they stay
// in the group as zombies where process 1 reaps none. The kernel kills the command when the
// calling thread ends, even if the watchdog is killed with it.
func commandAttributes() *syscall.SysProcAttr {
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
