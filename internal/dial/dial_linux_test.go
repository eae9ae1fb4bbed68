package dial

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"
)

// Linux ignores a connection attempt once the listener's backlog is full.
func TestUnansweredConnectionAttemptTimesOut(t *testing.T) {
	t.Parallel()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Close(fd) }()
	if err := errors.Join(syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}), syscall.Listen(fd, 0)); err != nil {
		t.Fatal(err)
	}
	bound, err := syscall.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	for range 10 {
		conn, err := connect(t.Context(), fmt.Sprint("127.0.0.1:", bound.(*syscall.SockaddrInet4).Port))
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return
		} else if err != nil {
			t.Fatalf("got %v, want a timeout", err)
		}
		t.Cleanup(func() { _ = conn.Close() })
	}
	t.Error("the backlog never filled up")
}
