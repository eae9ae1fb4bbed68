package wire

import (
	"net"
	"time"
)

// Peer is what the kernel knows about the client's side of a socket.
type Peer uint8

// The states of a peer.
const (
	PeerUnknown Peer = iota // the operating system or the kind of connection cannot tell
	PeerOpen
	PeerClosed // it has closed, half-closed or reset the connection, or this side has closed it
)

// PeerOf inspects a [Socket] without reading from it. It does not block.
func PeerOf(socket net.Conn) Peer {
	raw := rawConn(socket)
	if raw == nil {
		return PeerUnknown
	}
	peer := PeerClosed
	_ = raw.Control(func(fd uintptr) { peer = peerOf(fd) }) // it fails if this side has closed
	return peer
}

// InputAge returns how long ago a [Socket] last received data. It returns 0 if that is unknown, as it
// is for everything but TCP on Linux.
func InputAge(socket net.Conn) (age time.Duration) {
	if raw := rawConn(socket); raw != nil {
		_ = raw.Control(func(fd uintptr) { age = inputAge(fd) }) // it fails if this side has closed
	}
	return age
}

// InTransit reports whether a [Socket] has output that waits only for the network: the client's host
// has not acknowledged it, but has room for more. It returns false if that is unknown, as it is for
// everything but TCP on Linux 5.4 or later.
func InTransit(socket net.Conn) (has bool) {
	if raw := rawConn(socket); raw != nil {
		_ = raw.Control(func(fd uintptr) { has = hasOutputInTransit(fd) }) // it fails if this side has closed
	}
	return has
}
