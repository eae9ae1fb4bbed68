package wire

import (
	"net"
	"syscall"
)

// Cork holds back a partial TCP segment for up to 200 ms, or until the connection is
// uncorked or closed. A last reply then travels in the same segment as the FIN.
func Cork(conn net.Conn, on bool) {
	raw := rawConn(Socket(conn))
	if raw == nil {
		return
	}
	value := 0
	if on {
		value = 1
	}
	// This fails only for a connection that is closed or not TCP.
	_ = raw.Control(func(fd uintptr) { _ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_CORK, value) })
}
