// Package realredis runs real redis-servers for a test, and networks that it can
// break. Without redis-server on this machine the test is skipped, but fails where
// CI is set.
package realredis

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
)

// freePort returns a port that nobody listens on. It lies below those that the kernel
// gives to outgoing connections, of which one might have it before the server does, and
// so does the one that a node of a cluster needs besides, 10,000 above. Until the test
// ends a UDP socket tells other tests that it is taken.
func freePort(t testing.TB) string {
	t.Helper()
	for range 100 {
		port := fmt.Sprint(12000 + rand.IntN(10000))
		claim, err := net.ListenPacket("udp", "127.0.0.1:"+port)
		if err != nil {
			continue
		}
		t.Cleanup(func() { claim.Close() })
		if ln, err := net.Listen("tcp", "127.0.0.1:"+port); err == nil {
			ln.Close()
			return port
		}
	}
	t.Fatal("no free port found in 100 tries")
	return ""
}
