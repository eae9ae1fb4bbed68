//go:build !race

package proxy

import (
	"io"
	"testing"
	"time"

	dialer "redlock-proxy/internal/dial"
	"redlock-proxy/redlock"
)

// releasingQuorum is an instantQuorum whose releases find their token.
type releasingQuorum struct{ instantQuorum }

func (*releasingQuorum) Start(op *redlock.Op, _ time.Duration) {
	if op.Swap.Mine.Effect != redlock.Delete {
		done(op)
		return
	}
	op.Outcome = redlock.Outcome{Case: redlock.CaseMine, Applied: true}
	op.Done(op)
}

func TestAllocationsOfALockCycle(t *testing.T) {
	const most = 3 // by the reader, for one batch of commands
	_, addr := serveAny(t, Config{}, &releasingQuorum{})
	c, replies := dial(t, addr), make([]byte, len("+OK\r\n:1\r\n"))
	cycle := dialer.AppendCommand(dialer.AppendCommand(nil, "SET", "k", "t", "NX", "PX", "30000"), "DELEX", "k", "IFEQ", "t")
	n := testing.AllocsPerRun(500, func() {
		_, err := c.Write(cycle)
		if _, failed := io.ReadFull(c, replies); err != nil || failed != nil || replies[0] != '+' || string(replies[5:7]) != ":1" {
			t.Fatalf("%q: %v, %v", replies, err, failed)
		}
	})
	if n > most {
		t.Errorf("%v allocations, want at most %d", n, most)
	}
}
