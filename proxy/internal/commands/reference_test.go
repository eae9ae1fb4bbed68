package commands

import (
	"strconv"
	"testing"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv/realredis"
)

// maxStall is the longest that a real server may take for one case. TTL rounds to whole
// seconds, so its replies change after 500 ms.
const maxStall = 400 * time.Millisecond

// reference is what a real server replied to the commands of one case, and when it began.
type reference struct {
	replies []string
	at      time.Time
}

// references runs cases on a real server. Each must set up its own keys. The code under test
// runs with a stopped clock, so a case during which the server stalled is no reference for it,
// and is recorded again before anything is compared.
func references(conn *realredis.Conn, cases ...[][]string) []reference {
	pipeline := [][]string{{"TIME"}}
	for _, commands := range cases {
		pipeline = append(append(pipeline, commands...), []string{"TIME"})
	}
	replies, all := conn.Do(pipeline...), make([]reference, len(cases))
	for i, commands := range cases {
		end := 1 + len(commands)
		all[i] = reference{replies[1:end], parseTime(conn.T, replies[0])}
		if parseTime(conn.T, replies[end]).Sub(all[i].at) > maxStall {
			withoutStall(conn.T, func() { all[i] = reference{at: time.Now(), replies: conn.Do(commands...)} })
		}
		replies = replies[end:]
	}
	return all
}

// withoutStall calls record, which must use only a real server, until it takes at most maxStall.
func withoutStall(t testing.TB, record func()) {
	t.Helper()
	realredis.Await(t, "the server runs a case without a stall", func() bool {
		began := time.Now()
		record()
		return time.Since(began) <= maxStall
	})
}

func parseTime(t testing.TB, reply string) time.Time {
	r, _ := dial.Cut(reply)
	if r.N != 2 {
		t.Fatalf("TIME: got %q", reply)
	}
	seconds, _ := strconv.ParseInt(r.Elements()[0].Text, 10, 64)
	micros, _ := strconv.ParseInt(r.Elements()[1].Text, 10, 64)
	return time.Unix(seconds, micros*1000)
}
