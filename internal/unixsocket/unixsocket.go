// Package unixsocket listens on Unix domain sockets and connects to them.
package unixsocket

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"syscall"
	"time"
)

// Prefix precedes a socket's unescaped path wherever an address may also be host:port.
const Prefix = "unix://"

// Listen creates a socket file, which closing the listener removes. With permissions of 0, the
// umask applies. Other permissions briefly tighten the umask of the whole process.
func Listen(ctx context.Context, path string, permissions fs.FileMode) (net.Listener, error) {
	if err := removeStale(ctx, path); err != nil {
		return nil, err
	}
	if permissions != 0 {
		defer umask(umask(0o077)) // otherwise another user could connect before Chmod
	}
	ln, err := new(net.ListenConfig).Listen(ctx, "unix", path)
	if err != nil || permissions == 0 {
		return ln, err
	}
	if err := os.Chmod(path, permissions); err != nil {
		return nil, errors.Join(err, ln.Close())
	}
	return ln, nil
}

// removeStale removes a socket that a crash left behind. It spares that of a running
// server, whose clients would otherwise be divided between two sets of locks.
func removeStale(ctx context.Context, path string) error {
	switch info, err := os.Lstat(path); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.Mode().Type() != fs.ModeSocket:
		return fmt.Errorf("%s exists and is not a socket", path)
	}
	conn, err := Dial(ctx, path, time.Second)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return os.Remove(path)
	case err != nil:
		return fmt.Errorf("cannot tell whether the socket is in use: %w", err)
	}
	_ = conn.Close()
	return fmt.Errorf("%s is in use; stop the server that listens there, or choose another path", path)
}

// Dial connects to a socket. Like TCP, it retries while the server's listen queue is full.
func Dial(ctx context.Context, path string, timeout time.Duration) (net.Conn, error) {
	dialer := net.Dialer{Deadline: time.Now().Add(timeout)}
	for {
		if conn, err := dialer.DialContext(ctx, "unix", path); !errors.Is(err, syscall.EAGAIN) {
			return conn, err
		}
		time.Sleep(10 * time.Millisecond)
	}
}
