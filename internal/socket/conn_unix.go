//go:build unix

package socket

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
)

// Read reads what there is, and returns EAGAIN if that is nothing, …
func Read(fd uintptr, b []byte) (int, error) { return again(read, fd, b) }

// … and Write writes what the socket takes.
func Write(fd uintptr, b []byte) (int, error) { return again(write, fd, b) }

func again(call func(uintptr, []byte) (int, error), fd uintptr, b []byte) (int, error) {
	for {
		n, err := call(fd, b)
		if err != syscall.EINTR {
			return max(n, 0), err
		}
	}
}

// conn is a connection that is read and written so.
type conn struct {
	*net.TCPConn
	raw     syscall.RawConn
	in, out transfer
}

var _ interface{ CloseWrite() error } = (*conn)(nil) // package data half-closes it

// transfer is one call of Read or Write.
type transfer struct {
	sync.Mutex
	b    []byte // what is still to be read or written
	n    int
	err  error
	step func(fd uintptr) (done bool) // of [syscall.RawConn]; made once, because each is an allocation
}

// Use returns a connection that does the same as c, but reads and writes so.
func Use(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return c
	}
	s := &conn{TCPConn: tcp, raw: raw}
	s.in.step, s.out.step = s.in.read, s.out.write
	return s
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.in.do(c.raw.Read, b)
	if n == 0 && err == nil && len(b) > 0 {
		err = io.EOF
	}
	return n, err
}

func (c *conn) Write(b []byte) (int, error) { return c.out.do(c.raw.Write, b) }

func (t *transfer) do(run func(func(uintptr) bool) error, b []byte) (int, error) {
	t.Lock()
	defer t.Unlock()
	t.b, t.n, t.err = b, 0, nil
	err := run(t.step)
	if t.b = nil; err == nil {
		err = t.err
	}
	return t.n, err
}

func (t *transfer) read(fd uintptr) bool {
	n, err := Read(fd, t.b)
	if err == syscall.EAGAIN {
		return false
	}
	t.n, t.err = n, os.NewSyscallError("read", err)
	return true
}

func (t *transfer) write(fd uintptr) bool {
	for len(t.b) > 0 {
		n, err := Write(fd, t.b)
		if err == syscall.EAGAIN {
			return false
		}
		if err != nil {
			t.err = os.NewSyscallError("write", err)
			return true
		}
		t.b, t.n = t.b[n:], t.n+n
	}
	return true
}
