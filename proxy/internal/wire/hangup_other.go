//go:build !linux

package wire

import "net"

// HungUp reports false, because only Linux is asked.
func HungUp(net.Conn) bool { return false }
