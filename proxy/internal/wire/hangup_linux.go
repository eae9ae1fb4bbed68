package wire

import (
	"net"
	"syscall"
)

// HungUp reports whether the peer of a TCP socket has closed its side, without reading from it.
func HungUp(socket net.Conn) (closed bool) {
	const established = 1
	tcp, ok := socket.(*net.TCPConn)
	if !ok {
		return false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false
	}
	err = raw.Control(func(fd uintptr) {
		// This reads the first four bytes of tcp_info, which begins with the state.
		info, err := syscall.GetsockoptInet4Addr(int(fd), syscall.IPPROTO_TCP, syscall.TCP_INFO)
		closed = err == nil && info[0] != established
	})
	return closed || err != nil
}
