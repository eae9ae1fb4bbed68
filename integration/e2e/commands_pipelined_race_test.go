package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
)

// Each proxy reaches another of the two remaining masters first, so the votes split.
func TestPipelinedRaceHasOneWinner(t *testing.T) {
	m := startMasters(t, 3)
	var proxies []string
	for i := range 2 {
		relays, addrs := relayed(t, m)
		proxies = append(proxies, startProxyOn(t, addrs).Addr)
		relays[i].Delay(2 * time.Millisecond)
	}
	m[2].Kill()
	for _, tt := range []struct{ commands, winner, loser string }{
		{"SET @ # NX EX 600;GET @", `+OK "#"`, `$-1 "#"`},
		{"SET @ # NX EX 600;GET @;EXISTS @;QUIT", `+OK "#" :1 +OK`, `$-1 "#" :1 +OK`},
		{"SETNX @ #;EXPIRE @ 600", ":1 :1", ":0 :1"},
	} {
		for i := range 5 {
			got := raceThrough(t, proxies, tt.commands, fmt.Sprint(len(tt.commands), ":", i))
			wonBy := func(token string, replies ...string) bool {
				return slices.EqualFunc(got, replies, func(got, want string) bool { return got == strings.ReplaceAll(want, "#", token) })
			}
			if !wonBy("token-0", tt.winner, tt.loser) && !wonBy("token-1", tt.loser, tt.winner) {
				t.Errorf("%s: got %q, want %s and %s", tt.commands, got, tt.winner, tt.loser)
			}
		}
	}
}

// raceThrough sends a pipeline through all proxies at once, each with its own token in place of #.
func raceThrough(t *testing.T, proxies []string, commands, key string) (replies []string) {
	conns, n := make([]*harness.Conn, len(proxies)), 0
	for i, addr := range proxies {
		conns[i] = dial(t, addr)
		expect(t, conns[i], "+PONG", "PING")
	}
	for i, c := range conns {
		n = sendPipeline(t, c, strings.ReplaceAll(commands, "#", fmt.Sprint("token-", i)), key)
	}
	for _, c := range conns {
		replies = append(replies, strings.Join(readReplies(t, c, n), " "))
	}
	return replies
}
