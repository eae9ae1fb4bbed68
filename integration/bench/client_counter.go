package main

import (
	"context"

	"github.com/redis/rueidis"
)

// counter is a client whose whole cycle is one INCR, with all callers on one connection.
type counter struct{ rueidis.Client }

func openCounter(addrs []string, _ int) (locker, error) {
	client, err := newRueidis(addrs[0], -1)
	return counter{client}, err
}

func (c counter) Acquire(ctx context.Context, key string) (lock, error) {
	return lock{release: func(context.Context) error { return nil }}, c.Do(ctx, c.B().Incr().Key(key).Build()).Error()
}
