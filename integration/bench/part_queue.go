package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"redlock-proxy/integration/internal/harness"
)

const (
	turnHold  = 5 * time.Millisecond // how long who gets the lock keeps it
	turnTimes = 4                    // how much longer than others this part measures: a turn takes a while
)

// runQueue measures how one lock goes round among those who want it all the time: by
// waiting in line, and by polling.
func (b *bench) runQueue() (s section, err error) {
	f, err := b.startField(nodeCount)
	if err != nil {
		return s, err
	}
	defer f.close()
	addrs := []string{f.proxy.Addr}
	for range 2 {
		p, err := harness.StartProxy(b.binary, f.addrs(onMasters), b.flags...)
		if err != nil {
			return s, err
		}
		defer p.Kill()
		if err := p.WaitReady(10 * time.Second); err != nil {
			return s, err
		}
		addrs = append(addrs, p.Addr)
	}
	var entries []func(callers int) entry
	for _, n := range []int{1, len(addrs)} {
		entries = append(entries,
			turnEntry(fmt.Sprintf("queued (FIFO), proxies: %d", n), addrs[:n], openInLine),
			turnEntry(fmt.Sprintf("polling, proxies: %d", n), addrs[:n], openPollers))
	}
	if lacks := missing(); len(lacks) > 0 {
		s.notes = append(s.notes, "ZooKeeper was skipped; not installed: "+lacks[0]+".")
	} else if !b.smoke {
		zoo, err := startZooKeeper(b.dir)
		if err != nil {
			return s, err
		}
		defer zoo.close()
		entries = append(entries, turnEntry(zooRecipe, zoo.addrs, openZooKeeperLine))
	}
	if !b.smoke {
		if err := buildRedisson(); err != nil {
			s.notes = append(s.notes, "Redisson was skipped: "+err.Error())
		} else {
			entries = append(entries, fairLockEntry("one plain Redis", f.one.Addr()), fairLockEntry("proxies: 1", f.proxy.Addr))
		}
	}
	longer := *b
	longer.seconds *= turnTimes
	for _, callers := range []int{50, 1000} {
		if b.smoke && callers > 50 {
			break
		}
		var now []entry
		for _, e := range entries {
			now = append(now, e(callers))
		}
		results, err := longer.contest("one contended lock", nodeCount, callers, now)
		if err != nil {
			return s, err
		}
		s.Results = append(s.Results, results...)
		s.tables = append(s.tables, b.print(tableOf(fmt.Sprintf("3 masters, callers: %d", callers), results,
			column{"hand-overs/s", func(r *result) string { return fmt.Sprintf("%.0f", r.median(cyclesOf)) }},
			column{"median wait, ms", func(r *result) string { return fmt.Sprintf("%.0f", r.median(p50Of)/1000) }},
			column{"longest wait, ms", func(r *result) string { return fmt.Sprintf("%.0f", r.median(longestOf)/1000) }})))
	}
	s.notes = append(s.notes, fmt.Sprintf("Each caller holds the lock for %v and then requests it again. Pollers retry after %v. A wait that is unfinished when the run ends, after %v, counts up to that point.",
		turnHold, pollPause, longer.seconds))
	return s, nil
}

func longestOf(s sample) float64 { return s.Longest }

// turnEntry measures callers of one lock.
func turnEntry(name string, addrs []string, open func(addrs []string, callers int) (locker, error)) func(callers int) entry {
	serial := 0
	return func(callers int) entry {
		return entry{name, func(length time.Duration) (s sample, err error) {
			l, err := open(addrs, callers)
			if err != nil {
				return s, err
			}
			defer l.Close()
			serial++
			if _, err := play(l, load{call: callInTurn}, fmt.Sprint("warm:", name, serial), callers, length/10); err != nil {
				return s, err
			}
			o, err := play(l, load{call: callInTurn}, fmt.Sprint(name, serial), callers, length)
			return newTurns(o, length), err
		}}
	}
}

// newTurns is a sample of how long callers waited.
func newTurns(o outcome, length time.Duration) sample {
	s := newSample(o, length, usage{}, usage{})
	s.Longest = micros(o.longest)
	return s
}

// callInTurn wants one lock all the time.
func callInTurn(l locker, _ int, key string, over *atomic.Bool) (o outcome) {
	ctx := context.Background()
	for !over.Load() {
		start := time.Now()
		got, err := l.Acquire(ctx, key)
		for errors.Is(err, errHeld) && !over.Load() {
			time.Sleep(pollPause)
			got, err = l.Acquire(ctx, key)
		}
		waited := time.Since(start)
		o.longest = max(o.longest, waited)
		if errors.Is(err, errHeld) {
			return o
		}
		if err == nil && !over.Load() {
			o.latencies = append(o.latencies, waited)
			time.Sleep(turnHold)
		}
		if err == nil {
			err = got.release(ctx)
		}
		if err != nil {
			o.merge(outcome{failed: 1, failure: err})
		}
	}
	return o
}

// proxies are a locker on each of them, which callers use in turn.
type proxies struct {
	lockers []locker
	next    *atomic.Uint64
}

func newProxies(addrs []string, open func(addr string) (locker, error)) (locker, error) {
	s := proxies{next: new(atomic.Uint64)}
	for _, addr := range addrs {
		l, err := open(addr)
		if err != nil {
			s.Close()
			return nil, err
		}
		s.lockers = append(s.lockers, l)
	}
	return s, nil
}

func (s proxies) Acquire(ctx context.Context, key string) (lock, error) {
	return s.lockers[s.next.Add(1)%uint64(len(s.lockers))].Acquire(ctx, key)
}

func (s proxies) Close() {
	for _, l := range s.lockers {
		l.Close()
	}
}

func openPollers(addrs []string, callers int) (locker, error) {
	return newProxies(addrs, func(addr string) (locker, error) { return openGoRedis([]string{addr}, callers) })
}

// lineLocker waits in line.
type lineLocker struct{ goRedisLocker }

func openInLine(addrs []string, callers int) (locker, error) {
	return newProxies(addrs, func(addr string) (locker, error) {
		client := goredis.NewClient(&goredis.Options{Addr: addr, PoolSize: callers, ReadTimeout: -1})
		return lineLocker{goRedisLocker{client, goredis.NewScript(releaseScript)}}, nil
	})
}

func (l lineLocker) Acquire(ctx context.Context, key string) (lock, error) {
	token := newToken()
	err := l.client.Do(ctx, "REDLOCK", "LOCK", key, token, lockTTL.Milliseconds(), "WAIT", time.Hour.Milliseconds()).Err()
	if err != nil {
		return lock{}, err
	}
	return l.lock(key, token), nil
}
