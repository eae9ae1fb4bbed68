package proxy

import (
	"fmt"
	"testing"

	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock/masters"
)

// resetAll works like reset_all of python-redis-lock.
const resetAll = `EVAL "local locks = redis.call('keys', 'lock:*') for _, lock in pairs(locks) do local signal = 'lock-signal:' .. string.sub(lock, 6) redis.call('del', signal) redis.call('lpush', signal, 1) redis.call('expire', signal, 1) redis.call('del', lock) end return #locks" 0`

// serveFormat starts a server on embedded masters at a stage.
func serveFormat(t *testing.T, first stage.Stage) (addr string) {
	t.Helper()
	return serveMasters(t, masters.Config{Embedded: 3, FirstStage: &first})
}

func eachFormat(t *testing.T, f func(*testing.T, stage.Stage)) {
	t.Run("format 3", func(t *testing.T) { f(t, stage.Split) })
	t.Run("format 4", func(t *testing.T) { f(t, stage.Unified) })
}

func inBothFormats(t *testing.T, f func(t *testing.T, addr string)) {
	eachFormat(t, func(t *testing.T, first stage.Stage) { f(t, serveFormat(t, first)) })
}

func TestFormat3HasNoFencingInTheRegister(t *testing.T) {
	const refused = " → -WRONGTYPE the key holds a counter or collection, or did within the last minute"
	wantReplies(t, dialReal(t, serveFormat(t, stage.Split)), "HSET k field 1 → :1", "DEL k → :1", "REDLOCK LOCK k me 30000"+refused,
		"SET k me NX PX 30000 → +OK", "REDLOCK FENCE k me"+refused, "REDLOCK KEEP k me 3000"+refused)
}

func TestFormat3RefusesRegisterCommandsOnLocks(t *testing.T) {
	renew, take := renewal(2)
	wantReplies(t, dialReal(t, serveFormat(t, stage.Split)), take[0]+" → :1", "SET lock1 x NX EX 600 → +OK", renew+" → -"+errLockAndMore,
		"SET {t}n 10 EX 600 → +OK", "DECR {t}n → -"+errLockAndMore, "GET {t}n → $2\r\n10")
}

func TestFormat3LimitsWakeUpLists(t *testing.T) {
	c := dialReal(t, serveFormat(t, stage.Split))
	for i := range 9 {
		wantReplies(t, c, fmt.Sprintf("SET lock:%d x NX EX 600 → +OK", i))
	}
	wantReplies(t, c, resetAll+" → -ERR redlock-proxy: this script pushes to more than 8 lists", "EXISTS lock:0 → :1")
	wantReplies(t, c, "DEL lock:8 → :1", resetAll+" → :8", "EXISTS lock:0 → :0")
}
