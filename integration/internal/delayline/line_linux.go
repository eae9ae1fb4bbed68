package delayline

import (
	"errors"
	"fmt"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// idleWait bounds how long the thread takes to notice Close.
const idleWait = 10 * time.Millisecond

// Line forwards connections with a constant delay in each direction. Its thread makes raw
// system calls, so it permanently occupies one of GOMAXPROCS.
type Line struct {
	delay   time.Duration
	epoll   int
	closing atomic.Bool
	running sync.WaitGroup

	mu        sync.Mutex
	peers     map[int]int // socket → the socket that receives its data
	listeners []net.Listener
}

// packet is data in transit. An empty one is the end of a stream.
type packet struct {
	to   int
	data []byte
	due  time.Time
}

// Start returns a line with the given one-way delay.
func Start(delay time.Duration) (*Line, error) {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("epoll_create1: %w", err)
	}
	l := &Line{delay: delay, epoll: epoll, peers: make(map[int]int)}
	if _, errno := l.wait(make([]unix.EpollEvent, 1), 0); errno != 0 {
		return nil, errors.Join(fmt.Errorf("epoll_pwait2: %w", errno), unix.Close(epoll))
	}
	l.running.Go(l.run)
	return l, nil
}

// Add returns a loopback address that reaches a server through the line.
func (l *Line) Add(server string) (string, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.listeners = append(l.listeners, ln)
	l.running.Go(func() {
		for client, err := ln.Accept(); err == nil; client, err = ln.Accept() {
			_ = l.connect(client, server) // on failure the client is disconnected
			_ = client.Close()
		}
	})
	return ln.Addr().String(), nil
}

// Close ends the line and closes its sockets, including those of finished connections.
func (l *Line) Close() {
	l.mu.Lock()
	for _, ln := range l.listeners {
		_ = ln.Close()
	}
	l.mu.Unlock()
	l.closing.Store(true)
	l.running.Wait()
	for socket := range l.peers {
		_ = unix.Close(socket)
	}
	_ = unix.Close(l.epoll)
}

func (l *Line) connect(client net.Conn, address string) error {
	server, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	defer func() { _ = server.Close() }()
	a, err := duplicate(client)
	if err != nil {
		return err
	}
	b, err := duplicate(server)
	if err != nil {
		return errors.Join(err, unix.Close(a))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.peers[a], l.peers[b] = b, a
	return errors.Join(l.watch(a), l.watch(b))
}

// duplicate returns a blocking descriptor of a connection, unknown to Go's poller.
func duplicate(c net.Conn) (socket int, err error) {
	raw, err := c.(syscall.Conn).SyscallConn()
	if err != nil {
		return 0, err
	}
	failure := raw.Control(func(fd uintptr) { socket, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
	if err = errors.Join(failure, err); err != nil {
		return 0, err
	}
	return socket, unix.SetNonblock(socket, false)
}

func (l *Line) watch(socket int) error {
	return unix.EpollCtl(l.epoll, unix.EPOLL_CTL_ADD, socket, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(socket)})
}

func (l *Line) run() {
	runtime.LockOSThread() // the thread ends with the goroutine, and so does its setting
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0)
	var transit []packet // in the order of due
	events, buffer := make([]unix.EpollEvent, 64), make([]byte, 64<<10)
	for !l.closing.Load() {
		timeout := idleWait
		if len(transit) > 0 {
			timeout = max(time.Until(transit[0].due), 0)
		}
		n, _ := l.wait(events, timeout) // an interrupted wait is repeated
		due := time.Now().Add(l.delay)
		for _, e := range events[:n] {
			transit = append(transit, l.receive(int(e.Fd), buffer, due))
		}
		for now := time.Now(); len(transit) > 0 && !transit[0].due.After(now); transit = transit[1:] {
			transit[0].send()
		}
	}
}

func (l *Line) wait(events []unix.EpollEvent, timeout time.Duration) (int, unix.Errno) {
	spec := unix.NsecToTimespec(int64(timeout))
	n, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT2, uintptr(l.epoll),
		uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), uintptr(unsafe.Pointer(&spec)), 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), 0
}

// receive reads from a socket that is ready.
func (l *Line) receive(socket int, buffer []byte, due time.Time) packet {
	n, _ := transfer(unix.SYS_READ, socket, buffer)
	if n == 0 {
		_ = unix.EpollCtl(l.epoll, unix.EPOLL_CTL_DEL, socket, nil)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return packet{l.peers[socket], slices.Clone(buffer[:n]), due}
}

// send blocks the whole line while the receiver's buffer is full.
func (p *packet) send() {
	if len(p.data) == 0 {
		_ = unix.Shutdown(p.to, unix.SHUT_WR)
	}
	for data := p.data; len(data) > 0; {
		n, ok := transfer(unix.SYS_WRITE, p.to, data)
		if !ok {
			return // the receiver is gone, which its own read reports
		}
		data = data[n:]
	}
}

func transfer(call uintptr, socket int, b []byte) (n int, ok bool) {
	for {
		size, _, errno := unix.RawSyscall(call, uintptr(socket), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
		if errno == 0 {
			return int(size), true
		}
		if errno != unix.EINTR {
			return 0, false
		}
	}
}
