package hosts

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"redlock-proxy/integration/internal/harness"
)

const (
	// consensusPrefix starts the keys that the proxies store in the register.
	consensusPrefix = "consensus:"

	// lockTTL outlasts every test.
	lockTTL = 20 * time.Minute
	// fencedTTL is short, because a fault can leave that lock without a holder to release it.
	fencedTTL = time.Second

	// acquireHashScript takes a re-entrant lock as Redisson does.
	acquireHashScript = `if redis.call('exists', KEYS[1]) == 0 or redis.call('hexists', KEYS[1], ARGV[2]) == 1 then
	redis.call('hincrby', KEYS[1], ARGV[2], 1)
	redis.call('pexpire', KEYS[1], ARGV[1])
	return nil
end
return redis.call('pttl', KEYS[1])`
	releaseScript = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0`
)

type lockKind struct {
	prefix  string // of its keys
	acquire func(key, holder string) []string
	granted string // the reply to a successful acquire
}

var (
	stringLock    = &lockKind{"string", setNX, "+OK"}
	hashLock      = &lockKind{"hash", evalAcquireHash, "$-1"}
	consensusLock = &lockKind{consensusPrefix + "string", setNX, "+OK"}
)

func setNX(key, holder string) []string {
	return []string{"SET", key, holder, "NX", "PX", millis(lockTTL)}
}

func evalAcquireHash(key, holder string) []string {
	return []string{"EVAL", acquireHashScript, "1", key, millis(lockTTL), holder}
}

func millis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

type lock struct {
	kind *lockKind
	key  string
}

func (l lock) String() string { return l.key }

// A workload runs one operation, and records it if it was acknowledged. Otherwise it returns an error.
type workload func(*harness.Conn, *ledger) error

// allWorkloads covers the Redlock engine, the register and the keyspace of counters and collections.
func allWorkloads() map[string]workload {
	return map[string]workload{
		"string locks":             hold(stringLock),
		"hash locks":               hold(hashLock),
		"consensus locks":          hold(consensusLock),
		"fencing tokens":           fence("fenced"),
		"consensus fencing tokens": fence(consensusPrefix + "fenced"),
		"counter":                  increment("counter"),
	}
}

// hold acquires a new lock and keeps it.
func hold(kind *lockKind) workload {
	return func(conn *harness.Conn, l *ledger) error {
		key := l.newName(kind.prefix)
		reply, err := conn.Do(kind.acquire(key, "holder")...)
		if err != nil {
			return err
		}
		if reply != kind.granted {
			return fmt.Errorf("acquire %s: %s", key, reply)
		}
		l.recordLock(lock{kind, key})
		return nil
	}
}

// fence acquires a lock with a fencing token, and releases it.
func fence(key string) workload {
	return func(conn *harness.Conn, l *ledger) error {
		holder := l.newName("holder")
		token, err := integer(conn.Do("REDLOCK", "LOCK", key, holder, millis(fencedTTL)))
		if err != nil {
			return err
		}
		l.recordValue(key, token)
		_, err = integer(conn.Do("EVAL", releaseScript, "1", key, holder))
		return err
	}
}

func increment(key string) workload {
	return func(conn *harness.Conn, l *ledger) error {
		value, err := integer(conn.Do("INCR", key))
		if err == nil {
			l.recordValue(key, value)
		}
		return err
	}
}

func integer(reply string, err error) (int64, error) {
	if err != nil {
		return 0, err
	}
	digits, ok := strings.CutPrefix(reply, ":")
	if !ok {
		return 0, fmt.Errorf("got %s, want an integer", reply)
	}
	return strconv.ParseInt(digits, 10, 64)
}
