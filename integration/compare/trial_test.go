package main

import (
	"net/netip"
	"testing"
	"time"

	"redlock-proxy/integration/compare/internal/wire"
)

func TestAimCoversTheMeasuredDel(t *testing.T) {
	front, other := netip.MustParseAddrPort("10.0.0.2:6380"), netip.MustParseAddrPort("10.0.0.3:6380")
	command := func(server netip.AddrPort, name string, ms int64) wire.Command {
		return wire.Command{Connection: wire.Connection{Server: server}, Args: []string{name}, Arrived: time.UnixMilli(0), Answered: time.UnixMilli(ms)}
	}
	unanswered := wire.Command{Connection: wire.Connection{Server: front}, Args: []string{"DEL"}, Arrived: time.UnixMilli(0)}
	for name, tt := range map[string]struct {
		commands []wire.Command
		want     time.Duration
	}{
		"a busy server":  {[]wire.Command{command(front, "DEL", 90), command(front, "DEL", 20), command(front, "DEL", 30)}, 30 * time.Millisecond},
		"a fast server":  {[]wire.Command{command(front, "DEL", 1)}, leastDelTime},
		"other commands": {[]wire.Command{command(front, "SET", 90), command(other, "DEL", 90), unanswered}, leastDelTime},
	} {
		if got := medianDelTime(tt.commands, front.Addr()); got != tt.want {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}
