package lockrun

import (
	"os"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// startWitness forks a process that waits for SIGINT, or returns 0. In the command's group, it
// notices a Ctrl-C that the command handles. It runs without the Go runtime, which does not reveal
// who sent a signal: "timeout -s INT" signals the same group, and must not stop the caller.
//
// The calling goroutine must be locked to its thread.
func startWitness() (pid int) {
	if !hasProcessTable() || runtime.GOARCH == "s390x" { // there, clone(2) has other parameters
		return 0
	}
	var all, previous, awaited unix.Sigset_t
	for i := range all.Val {
		all.Val[i] = ^all.Val[i]
	}
	awaited.Val[0] = 1<<(syscall.SIGINT-1) | 1<<(dismissal-1)
	if unix.PthreadSigmask(unix.SIG_SETMASK, &all, &previous) != nil {
		return 0
	}
	defer func() { _ = unix.PthreadSigmask(unix.SIG_SETMASK, &previous, nil) }()
	return forkWitness(uintptr(os.Getpid()), &awaited, new(unix.Siginfo))
}

// forkWitness returns only in the parent. The child has one thread and all signals blocked. It must
// not allocate, grow its stack or call anything but raw system calls.
//
//go:nosplit
//go:norace
//go:nocheckptr
func forkWitness(parent uintptr, awaited *unix.Sigset_t, info *unix.Siginfo) int {
	const sigsetBytes, sentByKernel = 8, 0x80
	if pid, _, err := syscall.RawSyscall6(unix.SYS_CLONE, uintptr(syscall.SIGCHLD), 0, 0, 0, 0, 0); err != 0 {
		return 0
	} else if pid != 0 {
		return int(pid)
	}
	_, _, _ = syscall.RawSyscall6(unix.SYS_PRCTL, unix.PR_SET_PDEATHSIG, uintptr(syscall.SIGKILL), 0, 0, 0, 0)
	actualParent, _, _ := syscall.RawSyscall6(unix.SYS_GETPPID, 0, 0, 0, 0, 0, 0)
	saw := sawNothing
	for waiting := actualParent == parent; waiting; {
		s, _, err := syscall.RawSyscall6(unix.SYS_RT_SIGTIMEDWAIT, uintptr(unsafe.Pointer(awaited)), uintptr(unsafe.Pointer(info)), 0, sigsetBytes, 0, 0)
		switch {
		case s != uintptr(syscall.SIGINT):
			waiting = err == syscall.EINTR
		case info.Code == sentByKernel:
			saw, waiting = sawCtrlC, false
		default:
			saw = sawInterrupt
		}
	}
	for {
		_, _, _ = syscall.RawSyscall6(unix.SYS_EXIT_GROUP, uintptr(saw), 0, 0, 0, 0, 0)
	}
}
