// Package application checks that a lock protects the data behind it.
//
// Clients take a lock, read a counter, write the next value and release the lock. Some read
// through a client-side cache. In the end, each counter must equal the number of its increments.
// Leases last ten minutes, so expiry explains no loss, and any error reply ends the run.
package application

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// LockKeys is the pattern for the proxies' --lock-keys.
const LockKeys = "lock:*"

// Config describes a run.
type Config struct {
	Addrs  []string // each counter has one client at each address
	Locks  []Lock
	Length time.Duration
	Seed   uint64
}

// Counter is one value, with the way in which its clients use it.
type Counter struct {
	lock  Lock
	cache cacheMode

	increments atomic.Int64
	hits       atomic.Int64 // reads under the lock that a cache answered
	final      int64
}

func (c *Counter) key() string     { return "value:" + c.lock.name + ":" + c.cache.name }
func (c *Counter) lockKey() string { return "lock:" + c.key() }

// Lost returns how many increments the final value lacks.
func (c *Counter) Lost() int64 { return c.increments.Load() - c.final }

// Hits returns how many reads under the lock a cache has answered.
func (c *Counter) Hits() int64 { return c.hits.Load() }

func (c *Counter) String() string {
	return fmt.Sprintf("%-6s lock, cache %-7s %5d increments, %4d from a cached value, %4d lost",
		c.lock.name, c.cache.name, c.increments.Load(), c.Hits(), c.Lost())
}

// Run increments one counter for each kind of lock and cache. The servers must be empty.
func Run(cfg Config) ([]*Counter, error) {
	ctx, fail := context.WithCancelCause(context.Background())
	defer fail(nil)
	var counters []*Counter
	var running sync.WaitGroup
	for _, lock := range cfg.Locks {
		for _, cache := range cacheModes {
			counter, seed := &Counter{lock: lock, cache: cache}, cfg.Seed+uint64(len(counters))
			counters = append(counters, counter)
			running.Go(func() {
				if err := counter.run(ctx, cfg, seed); err != nil {
					fail(fmt.Errorf("%s: %w", counter.key(), err))
				}
			})
		}
	}
	running.Wait()
	return counters, context.Cause(ctx)
}

// run initializes the counter, lets its clients work, and reads its final value.
func (c *Counter) run(ctx context.Context, cfg Config, seed uint64) error {
	auditor, err := connect(cfg.Addrs[0], noCache)
	if err != nil {
		return err
	}
	defer auditor.close()
	if err := errors.Join(auditor.set(c.key(), 0), c.lock.create(auditor, c.lockKey())); err != nil {
		return err
	}
	ctx, stop := context.WithTimeout(ctx, cfg.Length)
	defer stop()
	errs := make([]error, len(cfg.Addrs))
	var clients sync.WaitGroup
	for i, addr := range cfg.Addrs {
		clients.Go(func() {
			errs[i] = c.work(ctx, addr, rand.New(rand.NewPCG(seed, uint64(i))))
			stop()
		})
	}
	clients.Wait()
	if c.increments.Load() == 0 {
		errs = append(errs, errors.New("no client got the lock"))
	}
	c.final, _, err = auditor.get(c.key())
	return errors.Join(append(errs, err)...)
}

const (
	maxIdle      = 100 * time.Millisecond
	pollInterval = 5 * time.Millisecond
)

// work is one client.
func (c *Counter) work(ctx context.Context, addr string, random *rand.Rand) error {
	cl, err := connect(addr, c.cache)
	if err != nil {
		return err
	}
	defer cl.close()
	for ctx.Err() == nil {
		token := strconv.FormatUint(random.Uint64(), 36)
		granted, err := c.lock.acquire(cl, c.lockKey(), token)
		if err != nil {
			return err
		}
		if !granted {
			time.Sleep(pollInterval)
			continue
		}
		if err := c.incrementAndRelease(cl, token); err != nil {
			return err
		}
		time.Sleep(time.Duration(random.Int64N(int64(maxIdle))))
	}
	return nil
}

// incrementAndRelease leaves the new value in the client's cache, so that the next holder's
// write must invalidate it.
func (c *Counter) incrementAndRelease(cl client, token string) error {
	value, hit, err := cl.get(c.key())
	if err != nil {
		return err
	}
	if hit {
		c.hits.Add(1)
	}
	if err := cl.set(c.key(), value+1); err != nil {
		return err
	}
	c.increments.Add(1)
	if _, _, err := cl.get(c.key()); err != nil {
		return err
	}
	return c.lock.release(cl, c.lockKey(), token)
}
