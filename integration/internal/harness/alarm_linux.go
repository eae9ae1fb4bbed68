package harness

import (
	"os"
	"syscall"
	"time"
	"unsafe"
)

// alarm sleeps precisely. In an idle process, Go's timers fire up to a millisecond late,
// which would more than double a short network delay.
type alarm struct {
	fd   uintptr
	file *os.File // a timerfd, created on first use
}

func (a *alarm) sleepUntil(due time.Time) {
	if d := time.Until(due); d > 0 && a.set(d) {
		_, _ = a.file.Read(make([]byte, 8))
	}
	time.Sleep(time.Until(due)) // if the timerfd failed
}

func (a *alarm) set(d time.Duration) bool {
	if a.file == nil {
		const monotonic = 1
		fd, _, errno := syscall.RawSyscall(syscall.SYS_TIMERFD_CREATE, monotonic, syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
		if errno != 0 {
			return false
		}
		a.fd, a.file = fd, os.NewFile(fd, "timerfd")
	}
	spec := [2]syscall.Timespec{1: syscall.NsecToTimespec(int64(d))} // interval and expiry
	_, _, errno := syscall.RawSyscall6(syscall.SYS_TIMERFD_SETTIME, a.fd, 0, uintptr(unsafe.Pointer(&spec)), 0, 0, 0)
	return errno == 0
}

func (a *alarm) close() { _ = a.file.Close() }
