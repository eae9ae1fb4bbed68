//go:build unix

package wire

import (
	"syscall"

	"redlock-proxy/internal/socket"
)

const canWriteNow = true

var errWouldBlock error = syscall.EAGAIN

// writeNow writes to a non-blocking socket. It never waits.
func writeNow(fd uintptr, b []byte) (int, error) { return socket.Write(fd, b) }
