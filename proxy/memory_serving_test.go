package proxy

import (
	"io"
	"strings"
	"testing"
)

// A parsed command is in neither the read buffer nor the pipeline while it waits
// for room there, or for the data backend to read it.
func TestWaitingCommandCountsTowardClientMemory(t *testing.T) {
	q := newFakeQuorum()
	s, addr := serve(t, Config{MaxMemory: 1 << 30, MaxInFlight: 1}, q)
	c := dial(t, addr)
	c.send("SET k v NX PX 60000") // the fake quorum does not answer yet
	if _, err := io.WriteString(c.TCPConn, half+"x\r\n"); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the parsed command is counted", func() bool {
		all := s.list()
		return len(all) == 1 && all[0].pipeline.Memory() >= int64(len(half)) && all[0].conn.Held() == 0 && s.memory.held.Load() >= int64(len(half))
	})
	done(q.take(1)[0])
	c.want("+OK")
	c.wantBulk(strings.Repeat("x", 1_000_000))
}
