package main

import (
	"context"
	"errors"
	"sync"

	goredis "github.com/redis/go-redis/v9"
)

// pooledHashLocker sends what Redisson does, and as it does: one command at a time on each
// connection of a pool.
type pooledHashLocker struct {
	client       *goredis.Client
	lock, unlock *goredis.Script
	deletes      *sync.WaitGroup
}

func openPooledHash(addrs []string, callers int) (locker, error) {
	client := newGoRedis(addrs[0], 2*callers) // each caller may have a DEL under way
	return pooledHashLocker{client, goredis.NewScript(redissonLock), goredis.NewScript(redissonUnlock), new(sync.WaitGroup)}, nil
}

func (l pooledHashLocker) Acquire(ctx context.Context, key string) (lock, error) {
	token := newToken()
	switch err := l.lock.Run(ctx, l.client, []string{key}, lockMillis, token).Err(); {
	case err == nil:
		return lock{}, errHeld
	case !errors.Is(err, goredis.Nil):
		return lock{}, err
	}
	return lock{release: func(ctx context.Context) error {
		keys := unlockKeys(key, token)
		err := done(l.unlock.Run(ctx, l.client, keys, "0", lockMillis, token, "PUBLISH", "13500").Int64())
		l.deletes.Go(func() { l.client.Del(ctx, keys[2]) }) // the caller does not wait for that
		return err
	}}, nil
}

func (l pooledHashLocker) Close() {
	l.deletes.Wait()
	_ = l.client.Close()
}
