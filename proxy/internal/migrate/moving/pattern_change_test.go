package moving

import (
	"log/slog"
	"regexp"
	"testing"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/inquiry"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/redlock/pubsub"
)

// Each question would wait for a hung proxy.
func TestStartWithOtherPatternsAsksTheProxiesOnce(t *testing.T) {
	master, quiet, start := realredis.Run(t), slog.New(slog.DiscardHandler), time.Now()
	bus := pubsub.Open([]dial.Addr{{Address: master.Addr}}, time.Second, func() time.Duration { return time.Since(start) }, quiet)
	t.Cleanup(bus.Close)
	backend := data.Open(data.Config{Addr: dial.Addr{Address: realredis.Run(t).Addr}, LockKeys: []string{"a", "b"}, Logger: quiet})
	t.Cleanup(backend.Close)
	backend.AddPatterns([]string{"a"}) // the start then leaves the entry alone
	m := New(nil, backend)
	m.peers.Store(&peers{redis: backend, channel: inquiry.Open(bus, "redlock-proxy:routing", func(i introduction) introduction { return i })})

	entry := membership.Patterns{Serial: 1, Lock: membership.StringSet{"a"}}
	if err := (&Registry{moves: m}).adapt(t.Context(), entry, membership.OnMasters); err != nil {
		t.Fatal(err)
	}
	stats := realredis.Dial(t, master.Addr, 2).Do([]string{"INFO", "commandstats"})[0]
	if got := regexp.MustCompile(`spublish:calls=\d+`).FindString(stats); got != "spublish:calls=1" {
		t.Errorf("got %q, want one question", got)
	}
}
