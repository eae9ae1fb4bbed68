package main

import (
	"context"

	"github.com/redis/rueidis"
)

// countedLock takes a lock and counts its grants in a second key.
const countedLock = `if not redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then return nil end
local n = redis.call('INCR', KEYS[2])
redis.call('PEXPIRE', KEYS[2], ARGV[2])
return n`

// countedLocker acquires with countedLock and releases with a compare-and-delete.
type countedLocker struct {
	client           rueidis.Client
	acquire, release *rueidis.Lua
	counter          func(key string) string
}

// openCounted returns a contestant's open function. counter names the counter of a lock.
func openCounted(counter func(key string) string) func([]string, int) (locker, error) {
	return func(addrs []string, _ int) (locker, error) {
		client, err := newRueidis(addrs[0], -1)
		return countedLocker{client, rueidis.NewLuaScript(countedLock), rueidis.NewLuaScript(releaseScript), counter}, err
	}
}

// openTransaction has the counter in another group than its lock.
var openTransaction = openCounted(func(key string) string { return key + ":n" })

func (l countedLocker) Acquire(ctx context.Context, key string) (lock, error) {
	token := newToken()
	switch err := l.acquire.Exec(ctx, l.client, []string{key, l.counter(key)}, []string{token, lockMillis}).Error(); {
	case rueidis.IsRedisNil(err):
		return lock{}, errHeld
	case err != nil:
		return lock{}, err
	}
	return lock{release: func(ctx context.Context) error {
		return done(l.release.Exec(ctx, l.client, []string{key}, []string{token}).AsInt64())
	}}, nil
}

func (l countedLocker) Close() { l.client.Close() }
