package proxy

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters"
	"redlock-proxy/redlock/pubsub"
)

const (
	internalError = "-ERR internal error: the command has failed; please report this bug"
	// explode is Lua code that panics in a server of withExplosions.
	explode = "redis.call('publish','explode','')"
)

// withExplosions runs f in virtual time, with a server in which a script can cause a panic.
func withExplosions(t *testing.T, f func(c roundCounter, log *logText)) {
	synctest.Test(t, func(t *testing.T) {
		clock := &heldClock{Clock: redlock.SystemClock()}
		locks, err := masters.Open(masters.Config{Embedded: 3, Clock: clock, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(locks.Close)
		log := new(logText)
		s, _ := newTestServer(t, func(cfg *Config) { cfg.Locks, cfg.Logger = locks, slog.New(slog.NewTextHandler(log, nil)) })
		connect(s).Account.Rights().Env.Receivers = func(channel pubsub.Topic) int64 {
			if channel.Name == "explode" {
				panic("injected")
			}
			return 0
		}
		f(roundCounter{t: t, a: newKeeper(t, s), b: newKeeper(t, s), clock: clock, s: s}, log)
	})
}

func wantEqualReplies(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func wantLoggedPanics(t *testing.T, log *logText, want int) {
	t.Helper()
	text := log.String()
	if got := strings.Count(text, "panic: injected"); got != want || !strings.Contains(text, "modelPublish") {
		t.Errorf("got %d panics, want %d with their stacks:\n%s", got, want, text)
	}
}

func TestPanicInTheRegisterFailsOnlyItsCommand(t *testing.T) {
	const write = "redis.call('hincrby',KEYS[1],'n',100) redis.call('rpush',KEYS[2],'x') redis.call('publish','news','x') "
	for name, tt := range map[string]struct {
		commands []string
		queued   []string // the replies before the error
	}{
		"script":                 {commands: []string{evalOf(write+explode, "2 {g}h {g}list")}},
		"script on two groups":   {commands: []string{evalOf(write+explode, "2 {g}h list")}},
		"script with pcall":      {commands: []string{evalOf(write+"pcall(function() "+explode+" end)", "2 {g}h {g}list")}},
		"script without a write": {commands: []string{evalOf("redis.call('hlen',KEYS[1]) "+explode, "1 {g}h")}},
		"transaction": {
			[]string{"MULTI", "HINCRBY {g}h n 100", evalOf(write+explode, "2 {g}h list"), "EXEC"},
			[]string{"+OK", "+QUEUED", "+QUEUED"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			withExplosions(t, func(c roundCounter, log *logText) {
				const count = "HINCRBY {g}h n 1"
				subscriber := newKeeper(c.t, c.s)
				subscriber.pipe("SUBSCRIBE news")

				got := c.pipe(slices.Concat([]string{count}, tt.commands, []string{count})...)
				wantEqualReplies(t, got, slices.Concat([]string{":1"}, tt.queued, []string{internalError, ":2"})...)
				wantEqualReplies(t, c.b.pipe(count, "EXISTS {g}list list"), ":3", ":0")
				wantLoggedPanics(t, log, 1)
				if n := metric(t, c.s, `errors_total{cause="unsupported"}`); n != "1" {
					t.Errorf("%s errors were counted, want 1", n)
				}
				time.Sleep(time.Second)
				if reply := subscriber.pipe("PING")[0]; !strings.Contains(reply, "pong") {
					t.Errorf("the subscriber got %q", reply)
				}
			})
		})
	}
}

func TestPanicSparesOtherClientsOfItsTurn(t *testing.T) {
	for name, other := range map[string]string{"one group": "{g}other", "transaction": "other"} {
		t.Run(name, func(t *testing.T) {
			withExplosions(t, func(c roundCounter, _ *logText) {
				const add = "redis.call('incr',KEYS[2]) local n=redis.call('incr',KEYS[1]) "
				c.clock.until.Store(int64(c.clock.Now() + time.Nanosecond)) // all commands arrive before the first runs
				var clients []*keeper
				for _, end := range []string{"return n", "return n", explode, "return n", explode, "return n"} {
					client := newKeeper(c.t, c.s)
					client.send(evalOf(add+end, "2 {g}n "+other))
					synctest.Wait()
					clients = append(clients, client)
				}
				var got []string
				for _, client := range clients {
					got = append(got, client.reply())
				}
				slices.Sort(got)
				wantEqualReplies(t, got, internalError, internalError, ":1", ":2", ":3", ":4")
				c.b.say("INCR "+other, ":5")
			})
		})
	}
}

// The register adopts the lock in the round in which the script panics.
func TestPanicOnAStringLockFailsOnlyItsCommand(t *testing.T) {
	withExplosions(t, func(c roundCounter, log *logText) {
		c.a.say("SET k me NX PX 30000", "+OK")
		c.a.say(evalOf("if redis.pcall('hlen',KEYS[1])~=0 then "+explode+" end", "1 k"), internalError)
		c.a.say("DEL k", ":1")
		wantLoggedPanics(t, log, 1)
	})
}

// The reply to a script on the model is built after its write, so only closing the connection undoes that.
func TestPanicOnTheModelClosesOnlyItsConnection(t *testing.T) {
	withExplosions(t, func(c roundCounter, log *logText) {
		c.a.send(evalOf("redis.call('set',KEYS[1],'me','nx','px',30000) "+explode, "1 k"))
		c.a.wantEnd()
		c.b.say("SET k other NX PX 30000", "+OK")
		wantLoggedPanics(t, log, 1)
	})
}

func TestRepeatedPanicsDoNotFloodTheLog(t *testing.T) {
	withExplosions(t, func(c roundCounter, log *logText) {
		for round := range 2 {
			for range 10 {
				c.a.say(evalOf("redis.call('hlen',KEYS[1]) "+explode, "1 k"), internalError)
			}
			wantLoggedPanics(t, log, round+1)
			time.Sleep(time.Minute)
		}
	})
}
