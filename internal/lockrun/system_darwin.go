package lockrun

import (
	"syscall"

	"golang.org/x/sys/unix"
)

const suspendAwareClock = unix.CLOCK_MONOTONIC

func commandAttributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
