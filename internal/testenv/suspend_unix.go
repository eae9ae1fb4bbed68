//go:build unix

package testenv

import (
	"syscall"
	"testing"
)

// Suspend stops a process until resume is called. Its connections stay open.
func Suspend(_ testing.TB, process interface{ Signal(syscall.Signal) }) (resume func()) {
	process.Signal(syscall.SIGSTOP)
	return func() { process.Signal(syscall.SIGCONT) }
}
