package application

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/redis/rueidis"
)

// releaseDelay separates a write from the release. Even on one Redis, a pool reads an invalidation and a grant
// on different goroutines, and nothing else keeps them in order.
const releaseDelay = 20 * time.Millisecond

// pool is rueidis with its default settings. It chooses the connection of a cached read by
// the key, and that of a lock command at random.
type pool struct{ rueidis.Client }

func connectPool(addr string) (client, error) {
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}})
	return pool{c}, err
}

func (p pool) close() { p.Close() }

func (p pool) get(key string) (value int64, hit bool, err error) {
	reply := p.DoCache(context.Background(), p.B().Get().Key(key).Cache(), time.Hour)
	value, err = reply.AsInt64()
	return value, reply.IsCacheHit(), err
}

func (p pool) set(key string, value int64) error {
	err := p.Do(context.Background(), p.B().Set().Key(key).Value(strconv.FormatInt(value, 10)).Build()).Error()
	time.Sleep(releaseDelay)
	return err
}

func (p pool) acquire(command []string) (granted bool, err error) {
	if err = p.do(command).Error(); rueidis.IsRedisNil(err) {
		return false, nil
	}
	return err == nil, err
}

func (p pool) release(command []string) error {
	reply, err := p.do(command).ToInt64()
	if err == nil && reply != 1 {
		return fmt.Errorf("%q: got %d, want 1", command, reply)
	}
	return err
}

// do gives a command that may wait a connection of its own, as the library's builders do.
func (p pool) do(command []string) rueidis.RedisResult {
	built := p.B().Arbitrary(command[0]).Args(command[1:]...)
	if command[0] == "BLPOP" || command[0] == "REDLOCK" {
		return p.Do(context.Background(), built.Blocking())
	}
	return p.Do(context.Background(), built.Build())
}
