//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/torture/internal/application"
	"redlock-proxy/integration/torture/stage"
)

const (
	applicationProxies = 2
	controlLength      = 5 * time.Second
)

// application checks that no increment under a lock is lost while the data backend's links are
// delayed. It first runs the same clients on one Redis, which tests the check itself.
func (o options) application() error {
	control := o
	control.length, control.masters = controlLength, 0
	fmt.Println("application on one Redis")
	if err := control.runApplication(application.RedisLocks()); err != nil {
		return err
	}
	fmt.Printf("application through %d proxies\n", applicationProxies)
	return o.runApplication(application.ProxyLocks())
}

// runApplication starts new servers. Without masters, the clients use the backend's links directly.
func (o options) runApplication(locks []application.Lock) error {
	s, err := stage.Start(stage.Config{Masters: o.masters, Durable: func(int) bool { return false }})
	if err != nil {
		return err
	}
	defer func() { _ = s.Close() }()
	backend, err := s.Spare(false)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	links, addrs := make([]*harness.Relay, applicationProxies), make([]string, applicationProxies)
	for i := range links {
		if links[i], err = harness.StartRelay(backend.Addr()); err != nil {
			return err
		}
		defer links[i].Close()
		if addrs[i] = links[i].Addr(); o.masters > 0 {
			p, err := o.startDataProxy(s, links[i].Addr())
			if err != nil {
				return err
			}
			defer p.Kill()
			addrs[i] = p.Addr
		}
	}
	go delayLinks(ctx, links, rand.New(rand.NewPCG(o.seed, 0)))
	return o.judgeApplication(application.Run(application.Config{Addrs: addrs, Locks: locks, Length: o.length, Seed: o.seed}))
}

func (o options) startDataProxy(s *stage.Stage, backend string) (*harness.Proxy, error) {
	var masters []string
	for _, m := range s.Masters {
		masters = append(masters, m.Server().Addr())
	}
	p, err := harness.StartProxy(o.binary, masters, "--application", "torture", "--data", backend, "--lock-keys", application.LockKeys)
	if err != nil {
		return nil, err
	}
	if err := p.WaitReady(time.Minute); err != nil {
		p.Kill()
		return nil, err
	}
	return p, nil
}

// delayLinks changes the delay of one link at a time, so that a proxy meets both a steady distance
// and sudden increases. A grant can overtake an invalidation while its proxy's link is the slower one.
func delayLinks(ctx context.Context, links []*harness.Relay, random *rand.Rand) {
	delays := []time.Duration{0, 0, 0, 2 * time.Millisecond, 10 * time.Millisecond, 50 * time.Millisecond, 150 * time.Millisecond}
	current := make([]time.Duration, len(links))
	for ctx.Err() == nil {
		i, next := random.IntN(len(links)), delays[random.IntN(len(delays))]
		changeDelay(links[i], current[i], next)
		current[i] = next
		time.Sleep(time.Duration(random.Int64N(int64(500 * time.Millisecond))))
	}
}

// changeDelay lowers a delay gradually, as a queue drains. Otherwise later data would overtake that of another
// connection on the same link, and a connection pool would lose increments on one Redis too.
func changeDelay(link *harness.Relay, from, to time.Duration) {
	const step = 2 * time.Millisecond
	for delay := from - step; delay > to; delay -= step {
		link.Delay(delay)
		time.Sleep(2 * step)
	}
	link.Delay(to)
}

// judgeApplication prints the result of [application.Run].
func (o options) judgeApplication(counters []*application.Counter, err error) error {
	for _, c := range counters {
		fmt.Println(" ", c)
	}
	switch {
	case err != nil:
	case slices.ContainsFunc(counters, func(c *application.Counter) bool { return c.Lost() != 0 }):
		err = errors.New("increments under a lock were lost")
	case !slices.ContainsFunc(counters, func(c *application.Counter) bool { return c.Hits() > 0 }):
		err = errors.New("no cached value survived an acquire")
	default:
		return nil
	}
	fmt.Printf("VIOLATION: %v\nrepeat: torture -application -seed %d\n", err, o.seed)
	return errFound
}
