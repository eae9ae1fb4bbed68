//go:build !race

package proxy

import (
	"io"
	"testing"

	dialer "redlock-proxy/redlock/dial"
)

func TestAllocationsOfALockCycle(t *testing.T) {
	const most = 3 // by the reader, for one batch of commands
	_, addr := serveAny(t, Config{}, &instantQuorum{})
	c, replies := dial(t, addr), make([]byte, len("+OK\r\n:0\r\n"))
	cycle := dialer.AppendCommand(dialer.AppendCommand(nil, "SET", "k", "t", "NX", "PX", "30000"), "DELEX", "k", "IFEQ", "t")
	n := testing.AllocsPerRun(500, func() {
		_, err := c.Write(cycle)
		if _, failed := io.ReadFull(c, replies); err != nil || failed != nil || replies[0] != '+' || replies[5] != ':' {
			t.Fatalf("%q: %v, %v", replies, err, failed)
		}
	})
	if n > most {
		t.Errorf("%v allocations, want at most %d", n, most)
	}
}
