//go:build !unix

package socket

import "net"

// Use returns c.
func Use(c net.Conn) net.Conn { return c }
