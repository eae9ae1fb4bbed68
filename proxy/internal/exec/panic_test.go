package exec

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/proxy/internal/locktrace"
	"redlock-proxy/redlock/pubsub"
)

func TestPanicOutsideTheRegisterBecomesAnErrorReply(t *testing.T) {
	env := &commands.Env{Wall: time.Now, Scripts: commands.NewScripts(), Receivers: func(pubsub.Topic) int64 { panic("injected") }}
	script := "redis.call('hset', KEYS[1], 'f', 1) return redis.call('publish', 'channel', '')"
	var cmd commands.Command
	if errText := env.Parse(&cmd, [][]byte{[]byte("EVAL"), []byte(script), []byte("1"), []byte("k")}, 0); !cmd.NeedsKeys() {
		t.Fatalf("the script does not need the register: %q", errText)
	}
	var log strings.Builder
	e := &Engine{Logger: slog.New(slog.NewTextHandler(&log, nil))}

	ran := e.runOutside(&cmd, locktrace.EmptyDatabase(), 2)
	if got, want := string(ran.Reply), "-"+fault.Internal.Text+"\r\n"; got != want || ran.Changed {
		t.Errorf("got %q and changed %v, want %q and no change", got, ran.Changed, want)
	}
	if !strings.Contains(log.String(), "panic: injected") {
		t.Errorf("the panic was not logged: %s", &log)
	}
}
