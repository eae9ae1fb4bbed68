//go:build linux

package caller

import "time"

// lease is the TTL of every key of the paced load.
const lease = 5 * time.Second

const (
	reentrantAcquireScript = `if redis.call('exists', KEYS[1]) == 0 or redis.call('hexists', KEYS[1], ARGV[1]) == 1 then
  redis.call('hincrby', KEYS[1], ARGV[1], 1)
  redis.call('pexpire', KEYS[1], ARGV[2])
  return nil
end
return redis.call('pttl', KEYS[1])`
	reentrantExtendScript = `if redis.call('hexists', KEYS[1], ARGV[1]) == 1 then return redis.call('pexpire', KEYS[1], ARGV[2]) end
return 0`
	reentrantReleaseScript = `if redis.call('hexists', KEYS[1], ARGV[1]) == 0 then return nil end
if redis.call('hincrby', KEYS[1], ARGV[1], -1) > 0 then
  redis.call('pexpire', KEYS[1], ARGV[2])
  return 0
end
redis.call('del', KEYS[1])
return 1`
	pairAcquireScript = `if redis.call('exists', KEYS[1]) == 1 or redis.call('exists', KEYS[2]) == 1 then return 0 end
redis.call('set', KEYS[1], ARGV[1], 'PX', ARGV[2])
redis.call('set', KEYS[2], ARGV[1], 'PX', ARGV[2])
return 1`
	pairExtendScript = `if redis.call('get', KEYS[1]) == ARGV[1] and redis.call('get', KEYS[2]) == ARGV[1] then
  redis.call('pexpire', KEYS[1], ARGV[2])
  return redis.call('pexpire', KEYS[2], ARGV[2])
end
return 0`
	pairReleaseScript = `if redis.call('get', KEYS[1]) == ARGV[1] and redis.call('get', KEYS[2]) == ARGV[1] then
  redis.call('del', KEYS[1], KEYS[2])
  return 1
end
return 0`
	windowScript = `local n = redis.call('incr', KEYS[1])
if n == 1 then redis.call('pexpire', KEYS[1], ARGV[1]) end
return n`
)

// style is how a lock library uses a lock.
type style func(key, token string) lockCommands

type lockCommands struct {
	acquire, extend, release []string
	granted                  string // the reply to a successful acquire
	watched                  bool   // the release runs under WATCH
}

func scriptStyle(key, token string) lockCommands {
	return lockCommands{acquire: acquire(key, token, lease), extend: extends[0](key, token, lease), release: releases[0](key, token), granted: "+OK"}
}

func deleteStyle(key, token string) lockCommands {
	c := scriptStyle(key, token)
	c.release = []string{"DEL", key}
	return c
}

func watchStyle(key, token string) lockCommands {
	c := deleteStyle(key, token)
	c.watched = true
	return c
}

// hashStyle is Redisson's reentrant lock.
func hashStyle(key, token string) lockCommands {
	eval := func(script string) []string { return []string{"EVAL", script, "1", key, token, millis(lease)} }
	return lockCommands{acquire: eval(reentrantAcquireScript), extend: eval(reentrantExtendScript), release: eval(reentrantReleaseScript), granted: "$-1"}
}

// pairStyle locks two keys at once.
func pairStyle(key, token string) lockCommands {
	eval := func(script string, args ...string) []string {
		return append([]string{"EVAL", script, "2", key, key + ":b", token}, args...)
	}
	ttl := millis(lease)
	return lockCommands{acquire: eval(pairAcquireScript, ttl), extend: eval(pairExtendScript, ttl), release: eval(pairReleaseScript), granted: ":1"}
}
