package proxy

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/stage"
	"redlock-proxy/proxy/internal/status/locktest"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/keystore"
	"redlock-proxy/redlock/masters"
	"redlock-proxy/redlock/register"
)

// resetAll works like reset_all of python-redis-lock.
const resetAll = `EVAL "local locks = redis.call('keys', 'lock:*') for _, lock in pairs(locks) do local signal = 'lock-signal:' .. string.sub(lock, 6) redis.call('del', signal) redis.call('lpush', signal, 1) redis.call('expire', signal, 1) redis.call('del', lock) end return #locks" 0`

// serveAtStage starts a server on embedded masters at a stage.
func serveAtStage(t *testing.T, first stage.Stage) (addr string) {
	t.Helper()
	return serveMasters(t, masters.Config{Embedded: 3, FirstStage: &first})
}

// eachStage runs f at the stages at which the register serves commands.
func eachStage(t *testing.T, f func(*testing.T, stage.Stage)) {
	t.Run("converting", func(t *testing.T) { f(t, stage.Converting) })
	t.Run("unified", func(t *testing.T) { f(t, stage.Unified) })
}

func inBothStages(t *testing.T, f func(t *testing.T, addr string)) {
	eachStage(t, func(t *testing.T, first stage.Stage) { f(t, serveAtStage(t, first)) })
}

// wantRepliesOfRedis sends each line to c and to a new Redis, and compares the replies.
func wantRepliesOfRedis(t *testing.T, c *realClient, lines ...string) {
	t.Helper()
	addr := startRedis(t)
	redis, server := dialReal(t, addr), identify(t, addr)
	for _, line := range lines {
		if got, want := c.say(t, line), redis.say(t, line); !sameReply(line, got, server.Reconcile(got, want)) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestStringLocksAreServedAtEveryStage(t *testing.T) {
	for name, first := range map[string]stage.Stage{"draining": stage.Draining, "converting": stage.Converting, "unified": stage.Unified} {
		for _, key := range []string{"k", "{tag}k"} {
			t.Run(name+" "+key, func(t *testing.T) {
				steps := strings.ReplaceAll(`SET @ me NX PX 600000 → +OK,SET @ other NX PX 600000 → $-1,GET @ → $2,PEXPIRE @ 900000 → :1,`+
					`REDLOCK FENCE @ me → :,REDLOCK KEEP @ me 600000 WAIT 1 → +AGAIN,DELEX @ IFEQ other → :0,DELEX @ IFEQ me → :1,`+
					`REDLOCK LOCK @ next 600000 → :,DEL @ → :1`, "@", key)
				wantReplies(t, dialReal(t, serveAtStage(t, first)), strings.Split(steps, ",")...)
			})
		}
	}
}

func TestLockInTheRegisterIsFencedAndKept(t *testing.T) {
	inBothStages(t, func(t *testing.T, addr string) {
		wantReplies(t, dialReal(t, addr), "HSET k field 1 → :1", "DEL k → :1", "REDLOCK LOCK k first 600000 → :", "DEL k → :1",
			"SET k me NX PX 600000 → +OK", "REDLOCK FENCE k me → :", "REDLOCK KEEP k me 600000 WAIT 1 → +AGAIN")
	})
}

func TestFreeLockHasNoFencingToken(t *testing.T) {
	inBothStages(t, func(t *testing.T, addr string) {
		wantReplies(t, dialReal(t, addr), "REDLOCK FENCE k me → $-1", "REDLOCK FENCE {tag}k me → $-1")
	})
}

// serveUnconverted starts a server at the stage Converting. Its register has run some commands under
// record format 3, so their tagged keys are not frozen.
func serveUnconverted(t *testing.T, commands ...string) (addr string) {
	t.Helper()
	quiet := slog.New(slog.DiscardHandler)
	locks := openMasters(t)
	q, err := locks.DB(0)
	if err != nil {
		t.Fatal(err)
	}
	older := register.New(q)
	older.Stage = func() stage.Stage { return stage.Split }
	for _, command := range commands {
		args, stored := locktest.Words(command), make(chan error, 1)
		keystore.New(q, older).Do(&keystore.Task{
			Keys: args[1:2],
			Run:  func(keys *keyspace.Keys) any { return keys.Do(args, time.Now()) },
			Done: func(_ keystore.Result, err error) { stored <- err },
		})
		if err := <-stored; err != nil {
			t.Fatal(err)
		}
	}
	r, err := locks.Register(0)
	if err != nil {
		t.Fatal(err)
	}
	r.Stage = func() stage.Stage { return stage.Converting }
	_, addr = serveLocks(t, Config{Locks: locks, OpTimeout: opTimeout, Logger: quiet})
	return addr
}

func TestUnconvertedTaggedKeyIsFound(t *testing.T) {
	for _, step := range []string{
		"GET {g}k → $1\r\n5", "MGET other {g}k → *2\r\n$-1\r\n$1\r\n5", "EXISTS {g}k → :1", "INCR {g}k → :6", "PEXPIRE {g}k 600000 → :1",
		"DEL {g}k → :1", "DELEX {g}k IFEQ 5 → :1", "REDLOCK FENCE {g}k 5 → :", "REDLOCK FENCE {g}k other → $-1",
	} {
		wantReplies(t, dialReal(t, serveUnconverted(t, "INCRBY {g}k 5")), step)
	}
}

func TestRegisterCommandsOnLocksAreLikeRealRedis(t *testing.T) {
	renew, take := renewal(2)
	inBothStages(t, func(t *testing.T, addr string) {
		wantRepliesOfRedis(t, dialReal(t, addr), take[0], "SET lock1 x NX EX 600", renew, "GET lock1", "SET {t}n 10 EX 600", "DECR {t}n", "GET {t}n")
	})
}

// The model of a script has room for eight lists, so the ninth moves it to the register.
func TestManyWakeUpListsAreLikeRealRedis(t *testing.T) {
	var lines []string
	for i := range 9 {
		lines = append(lines, fmt.Sprintf("SET lock:%d x NX EX 600", i))
	}
	inBothStages(t, func(t *testing.T, addr string) {
		wantRepliesOfRedis(t, dialReal(t, addr), append(lines, resetAll, "KEYS lock:*")...)
	})
}
