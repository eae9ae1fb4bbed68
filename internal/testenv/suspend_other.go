//go:build !unix

package testenv

import (
	"syscall"
	"testing"
)

// Suspend skips the test, because this system cannot stop a process with a signal.
func Suspend(t testing.TB, _ interface{ Signal(syscall.Signal) }) (resume func()) {
	t.Helper()
	t.Skip("needs SIGSTOP")
	return nil
}
