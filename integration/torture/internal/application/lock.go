package application

import "slices"

// Lock is a kind of lock. In its commands, KEY and TOKEN are placeholders.
// An acquire replies with null if it is denied, and a release replies with 1.
type Lock struct {
	name                           string
	acquireCommand, releaseCommand []string
	startsHeld                     bool // an absent key means that the lock is held
}

const (
	leaseMillis = "600000"

	releaseString = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0`
	acquireHash   = `if redis.call('exists', KEYS[1]) == 1 then return nil end
redis.call('hincrby', KEYS[1], ARGV[1], 1) return redis.call('pexpire', KEYS[1], ARGV[2])`
	releaseHash = `if redis.call('hexists', KEYS[1], ARGV[1]) == 1 then return redis.call('del', KEYS[1]) end return 0`
)

// RedisLocks returns the kinds of lock that also work on a plain Redis.
func RedisLocks() []Lock {
	return []Lock{
		{"string", []string{"SET", "KEY", "TOKEN", "NX", "PX", leaseMillis}, eval(releaseString), false},
		{"hash", append(eval(acquireHash), leaseMillis), eval(releaseHash), false},
		{"list", []string{"BLPOP", "KEY", "1"}, []string{"RPUSH", "KEY", "TOKEN"}, true},
	}
}

// ProxyLocks returns all kinds of lock.
func ProxyLocks() []Lock {
	queued := Lock{"queued", []string{"REDLOCK", "LOCK", "KEY", "TOKEN", leaseMillis, "WAIT", "1000"}, eval(releaseString), false}
	return append(RedisLocks(), queued)
}

func eval(script string) []string { return []string{"EVAL", script, "1", "KEY", "TOKEN"} }

func (l Lock) create(c client, key string) error {
	if l.startsHeld {
		return l.release(c, key, "first")
	}
	return nil
}

func (l Lock) acquire(c client, key, token string) (granted bool, err error) {
	return c.acquire(fill(l.acquireCommand, key, token))
}

func (l Lock) release(c client, key, token string) error {
	return c.release(fill(l.releaseCommand, key, token))
}

func fill(command []string, key, token string) []string {
	args := slices.Clone(command)
	for i, arg := range args {
		switch arg {
		case "KEY":
			args[i] = key
		case "TOKEN":
			args[i] = token
		}
	}
	return args
}
