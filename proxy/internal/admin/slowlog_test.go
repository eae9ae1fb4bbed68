package admin

import (
	"testing"
	"time"

	"redlock-proxy/internal/testenv"
	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/proxy/internal/status"
	"redlock-proxy/redlock"
)

func TestSlowlog(t *testing.T) {
	s, c := newCommands(t)
	now := time.Unix(1000, 0)
	for key, took := range testenv.Sorted(map[string]time.Duration{"slow": 12 * time.Millisecond, "fast": 9 * time.Millisecond}) {
		ops := make([]redlock.Op, 1)
		ops[0].Swap.Key = []byte(key)
		s.cfg.Journal.Replied(&status.Command{Client: c, Kind: commands.KindAcquire, Read: now.Add(-took), Ops: ops, Outs: make([]redlock.Outcome, 1)}, now)
	}
	for _, test := range []struct{ line, want string }{
		{"SLOWLOG LEN", ":1\r\n"},
		{"SLOWLOG GET", "*1\r\n*6\r\n:0\r\n:1000\r\n:12000\r\n*2\r\n$7\r\nacquire\r\n$4\r\nslow\r\n$14\r\n127.0.0.1:5000\r\n$0\r\n\r\n"},
		{"SLOWLOG GET 0", "*0\r\n"},
		{"SLOWLOG GET -2", "-ERR count should be greater than or equal to -1\r\n"},
		{"SLOWLOG RESET", "+OK\r\n"},
		{"SLOWLOG GET -1", "*0\r\n"},
	} {
		if got, _ := say(t, s, c, test.line); got != test.want {
			t.Errorf("%s = %q, want %q", test.line, got, test.want)
		}
	}
}
