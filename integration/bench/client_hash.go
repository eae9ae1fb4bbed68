package main

import (
	"cmp"
	"context"

	"github.com/redis/rueidis"
)

// The scripts of Redisson's RLock. A lock is a hash that counts how often its holder has it. A
// release leaves a note, in case that it is sent twice, which is deleted afterwards.
const (
	redissonLock = `if ((redis.call('exists', KEYS[1]) == 0) or (redis.call('hexists', KEYS[1], ARGV[2]) == 1)) then
redis.call('hincrby', KEYS[1], ARGV[2], 1); redis.call('pexpire', KEYS[1], ARGV[1]); return nil; end; return redis.call('pttl', KEYS[1]);`

	redissonUnlock = `local val = redis.call('get', KEYS[3]); if val ~= false then return tonumber(val);end;
if (redis.call('hexists', KEYS[1], ARGV[3]) == 0) then return nil;end; local counter = redis.call('hincrby', KEYS[1], ARGV[3], -1);
if (counter > 0) then redis.call('pexpire', KEYS[1], ARGV[2]); redis.call('set', KEYS[3], 0, 'px', ARGV[5]); return 0;
else redis.call('del', KEYS[1]); redis.call(ARGV[4], KEYS[2], ARGV[1]); redis.call('set', KEYS[3], 1, 'px', ARGV[5]); return 1; end;`
)

// unlockKeys are the KEYS of redissonUnlock. The last is the note.
func unlockKeys(key, token string) []string {
	return []string{key, "redisson_lock__channel:{" + key + "}", "redisson_unlock_latch:{" + key + "}:" + token}
}

// hashLocker sends what Redisson does, with all callers on one connection.
type hashLocker struct {
	client       rueidis.Client
	lock, unlock *rueidis.Lua
	awaitDelete  bool
}

func openHash(addrs []string, _ int) (locker, error) { return newHashLocker(addrs, false) }

// openAwaitedHash also waits for the deletion of the note. Under overload, that work would
// otherwise pile up and be done after the measurement.
func openAwaitedHash(addrs []string, _ int) (locker, error) { return newHashLocker(addrs, true) }

func newHashLocker(addrs []string, awaitDelete bool) (locker, error) {
	return newProxies(addrs, func(addr string) (locker, error) {
		client, err := newRueidis(addr, -1)
		return hashLocker{client, rueidis.NewLuaScript(redissonLock), rueidis.NewLuaScript(redissonUnlock), awaitDelete}, err
	})
}

func (l hashLocker) Acquire(ctx context.Context, key string) (lock, error) {
	token := newToken()
	switch err := l.lock.Exec(ctx, l.client, []string{key}, []string{lockMillis, token}).Error(); {
	case err == nil:
		return lock{}, errHeld
	case !rueidis.IsRedisNil(err):
		return lock{}, err
	}
	return lock{release: func(ctx context.Context) error {
		keys := unlockKeys(key, token)
		err := done(l.unlock.Exec(ctx, l.client, keys, []string{"0", lockMillis, token, "PUBLISH", "13500"}).AsInt64())
		del := l.client.B().Del().Key(keys[2]).Build()
		if l.awaitDelete {
			return cmp.Or(err, l.client.Do(ctx, del).Error())
		}
		go l.client.Do(ctx, del) // nobody waits for that
		return err
	}}, nil
}

func (l hashLocker) Close() { l.client.Close() }
