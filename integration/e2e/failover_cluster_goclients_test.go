package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// goClusterClient is a Cluster client in this process; see failover_cluster_clients_test.go.
type goClusterClient struct {
	goSentinelClient
	batch func(atomic bool, commands ...[]string) ([]any, error)
}

func goRedisViaCluster(t *testing.T, nodes []string) *goClusterClient {
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: nodes, Password: clusterClientPassword})
	t.Cleanup(func() { _ = client.Close() })
	values := func(args []string) (list []any) {
		for _, arg := range args {
			list = append(list, arg)
		}
		return list
	}
	c := new(goClusterClient)
	c.name = "go-redis"
	c.do = func(args ...string) (any, error) { return client.Do(t.Context(), values(args)...).Result() }
	c.batch = func(atomic bool, commands ...[]string) (replies []any, err error) {
		pipe := client.Pipeline()
		if atomic {
			pipe = client.TxPipeline()
		}
		for _, args := range commands {
			pipe.Do(t.Context(), values(args)...)
		}
		results, err := pipe.Exec(t.Context())
		for _, result := range results {
			replies = append(replies, result.(*redis.Cmd).Val())
		}
		return replies, err
	}
	return c
}

func rueidisViaCluster(t *testing.T, nodes []string) *goClusterClient {
	client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: nodes, Password: clusterClientPassword})
	if err != nil || client.Mode() != rueidis.ClientModeCluster {
		t.Fatal("rueidis is not in Cluster mode: ", err)
	}
	t.Cleanup(client.Close)
	build := func(args []string) rueidis.Completed {
		key := 1
		if args[0] == "EVAL" {
			key = 3
		}
		command := client.B().Arbitrary(args[:key]...).Keys(args[key]).Args(args[key+1:]...)
		if strings.HasSuffix(args[key], ":wait") {
			return command.Blocking() // on a shared connection, the next keepalive would end the wait
		}
		return command.Build()
	}
	c := new(goClusterClient)
	c.name = "rueidis"
	c.do = func(args ...string) (any, error) { return client.Do(t.Context(), build(args)).ToAny() }
	c.batch = func(atomic bool, commands ...[]string) (replies []any, err error) {
		var list rueidis.Commands
		for _, args := range commands {
			list = append(list, build(args))
		}
		if atomic {
			list = slices.Concat(rueidis.Commands{client.B().Multi().Build()}, list, rueidis.Commands{client.B().Exec().Build()})
			reply, err := client.DoMulti(t.Context(), list...)[len(list)-1].ToAny()
			replies, _ = reply.([]any)
			return replies, err
		}
		for _, result := range client.DoMulti(t.Context(), list...) {
			reply, err := result.ToAny()
			if replies = append(replies, reply); err != nil {
				return replies, err
			}
		}
		return replies, nil
	}
	return c
}

func acquireCommand(key, ttl string) []string { return []string{"SET", key, "token", "NX", "PX", ttl} }

func ifHeldCommand(key, call string) []string {
	return []string{"EVAL", `if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end return redis.call(` + call + `)`, "1", key, "token"}
}

func (c *goClusterClient) acquire(key string) bool {
	return c.expect("OK", acquireCommand(key, "600000")...)
}

func (c *goClusterClient) release(key string) bool {
	return c.expect("1", ifHeldCommand(key, "'DEL', KEYS[1]")...)
}

// together acquires two locks in a pipeline or a transaction, and releases them.
func (c *goClusterClient) together(atomic bool, a, b string) bool {
	replies, err := c.batch(atomic, acquireCommand(a, "600000"), acquireCommand(b, "600000"))
	if fmt.Sprint(replies) != "[OK OK]" {
		c.report(strings.ReplaceAll(fmt.Sprintf("error batch: got %v, %v", replies, err), "\n", " "))
		return false
	}
	return c.release(a) && c.release(b)
}

func (c *goClusterClient) cycle(key string) bool {
	return c.acquire(key) && c.release(key) &&
		c.together(false, key+":a", key+":b") && c.together(true, "{"+key+"}:a", "{"+key+"}:b") &&
		c.expect("OK", acquireCommand(key+":wait", "100")...) && c.acquire(key+":wait") && c.release(key+":wait")
}

func (c *goClusterClient) run(ctx context.Context) {
	held := c.name + ":held"
	c.acquire(held)
	for cycle := 0; ctx.Err() == nil && !c.finished(); cycle++ {
		if c.cycle(fmt.Sprint(c.name, ":", cycle)) {
			c.report("ok")
		}
		time.Sleep(50 * time.Millisecond)
	}
	if c.expect("1", ifHeldCommand(held, "'PEXPIRE', KEYS[1], 600000")...) && c.release(held) {
		c.report("done")
	}
}
