//go:build !linux

package wire

import "net"

// Cork does nothing on this system.
func Cork(net.Conn, bool) {}
