package data

import (
	"testing"

	"redlock-proxy/internal/dial"
)

func TestAdviceQuotesASocket(t *testing.T) {
	for want, addr := range map[string]*dial.Addr{
		"--data 'unix:///run/it%27s%20$here'":       {Address: "unix:///run/it's $here"},
		"--data 'unix://:PASSWORD@/run/redis.sock'": {Address: "unix:///run/redis.sock", Password: "hush"},
	} {
		if got := dataFlags(addr); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
