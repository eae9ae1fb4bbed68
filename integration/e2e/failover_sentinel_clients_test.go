package e2e

import (
	"context"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// Each Sentinel client acquires NAME:held. It then acquires and releases new locks, and
// prints "NAME ok" or "NAME error …" for each. Once the key "finish" exists, it extends
// and releases the held lock and prints "NAME done". Programs read SENTINELS, PASSWORD and
// PAUSE_MS from the environment. All other client settings are the defaults.

var sentinelPause = flag.Duration("sentinel-pause", 50*time.Millisecond, "pause between the locks of each Sentinel client")

const sentinelClientPassword = "secret"

var sentinelPrograms = []struct{ clients, installed, command string }{
	{"redis-py", "../clients/python/.venv-redis8", "../clients/python/.venv-redis8/bin/python ../clients/python/failover.py"},
	{"ioredis", "../clients/node/node_modules", "node ../clients/node/failover.js"},
	{"jedis lettuce redisson", "../clients/java/plain/target/classes/locks/plain/Failover.class",
		"java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp ../clients/java/plain/target/classes:../clients/java/plain/target/lib/* locks.plain.Failover"},
}

// sentinelClients returns each client's output so far, by name.
type sentinelClients map[string]func() string

func TestSentinelClientsFollowDrainAndKill(t *testing.T) {
	tier.Set(t, tier.Apps)
	all := startSentinelProxies(t, 3, startMasters(t, 3).addrs(), "--requirepass", sentinelClientPassword, "--drain-time", "8s")
	for _, p := range all {
		if err := p.WaitReady(soon); err != nil {
			t.Fatal(err)
		}
	}
	first, standbys := awaitLeader(t, all)
	clients := startSentinelClients(t, []string{first.sentinel, standbys[0].sentinel, standbys[1].sentinel})
	clients.awaitProgress(t)
	clients.expectCleanDrain(t, first)

	second, standbys := awaitLeader(t, standbys)
	events := subscribeToSwitches(t, standbys[0])
	second.Kill()
	killed := time.Now()
	expectSwitch(t, events, second, standbys[0])
	t.Logf("another proxy was named after %v", time.Since(killed))
	clients.awaitProgress(t)
	t.Logf("all clients had followed after %v", time.Since(killed))

	c := dial(t, standbys[0].Addr)
	expect(t, c, "+OK", "AUTH", sentinelClientPassword)
	expect(t, c, "+OK", "SET", "finish", "1", "PX", "600000")
	for name := range clients {
		clients.await(t, name, "done", 1)
		expect(t, c, ":0", "EXISTS", name+":held")
	}
}

// expectCleanDrain stops the leader, and fails if any client has reported an error.
func (c sentinelClients) expectCleanDrain(t *testing.T, leader sentinelProxy) {
	t.Helper()
	leader.Signal(syscall.SIGTERM)
	if code, err := leader.Wait(soon); code != 0 || err != nil {
		t.Fatalf("drain: exit code %d, %v", code, err)
	}
	c.awaitProgress(t)
	for name, output := range c {
		if errs := regexp.MustCompile(name+" error .*").FindAllString(output(), 3); errs != nil {
			t.Errorf("errors during the drain: %q", errs)
		}
	}
}

// awaitProgress waits until every client has begun and completed another lock.
func (c sentinelClients) awaitProgress(t *testing.T) {
	t.Helper()
	for name, output := range c {
		c.await(t, name, "ok", strings.Count(output(), name+" ok")+2)
	}
}

func (c sentinelClients) await(t *testing.T, name, event string, times int) {
	t.Helper()
	err := harness.Eventually(2*time.Minute, func() error { // a JVM starts slowly on a busy machine
		if strings.Count(c[name](), name+" "+event) < times {
			return fmt.Errorf("%s did not report %q", name, event)
		}
		return nil
	})
	if err != nil {
		t.Fatalf("%v:\n%s", err, tail(regexp.MustCompile(`(?m)^\S+ ok\n`).ReplaceAllString(c[name](), ""), 40))
	}
}

func startSentinelClients(t *testing.T, sentinels []string) sentinelClients {
	clients := sentinelClients{}
	for _, program := range sentinelPrograms {
		if _, err := os.Stat(program.installed); err != nil {
			missing(t, program.installed+", which go run ./clients/run -install makes")
		}
		command := strings.Fields(program.command)
		process, err := harness.Start(command[0], command[1:],
			"SENTINELS="+strings.Join(sentinels, ","), "PASSWORD="+sentinelClientPassword, fmt.Sprint("PAUSE_MS=", sentinelPause.Milliseconds()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(process.Kill)
		for name := range strings.FieldsSeq(program.clients) {
			clients[name] = process.Log
		}
	}
	for _, c := range []*goSentinelClient{goRedisViaSentinel(t, sentinels), rueidisViaSentinel(t, sentinels)} {
		var running sync.WaitGroup
		running.Go(func() { c.run(t.Context()) })
		t.Cleanup(running.Wait)
		clients[c.name] = c.output
	}
	return clients
}

// goSentinelClient is a Sentinel client in this process.
type goSentinelClient struct {
	name string
	do   func(args ...string) (any, error)

	mu  sync.Mutex
	log strings.Builder
}

func goRedisViaSentinel(t *testing.T, sentinels []string) *goSentinelClient {
	client := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: sentinels, Password: sentinelClientPassword})
	t.Cleanup(func() { _ = client.Close() })
	return &goSentinelClient{name: "go-redis", do: func(args ...string) (any, error) {
		var values []any
		for _, arg := range args {
			values = append(values, arg)
		}
		return client.Do(t.Context(), values...).Result()
	}}
}

func rueidisViaSentinel(t *testing.T, sentinels []string) *goSentinelClient {
	client, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: sentinels, Password: sentinelClientPassword, Sentinel: rueidis.SentinelOption{MasterSet: "mymaster"}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return &goSentinelClient{name: "rueidis", do: func(args ...string) (any, error) {
		return client.Do(t.Context(), client.B().Arbitrary(args...).Build()).ToAny()
	}}
}

func (c *goSentinelClient) run(ctx context.Context) {
	const ifHeld = `if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end return `
	acquire := func(key string) bool { return c.expect("OK", "SET", key, "token", "NX", "PX", "600000") }
	release := func(key string) bool {
		return c.expect("1", "EVAL", ifHeld+`redis.call('DEL', KEYS[1])`, "1", key, "token")
	}
	held := c.name + ":held"
	acquire(held)
	for cycle := 0; ctx.Err() == nil && !c.finished(); cycle++ {
		if key := fmt.Sprint(c.name, ":", cycle); acquire(key) && release(key) {
			c.report("ok")
		}
		time.Sleep(*sentinelPause)
	}
	if c.expect("1", "EVAL", ifHeld+`redis.call('PEXPIRE', KEYS[1], 600000)`, "1", held, "token") && release(held) {
		c.report("done")
	}
}

func (c *goSentinelClient) finished() bool {
	exists, err := c.do("EXISTS", "finish")
	if err != nil {
		c.report("error " + err.Error())
	}
	return exists == int64(1)
}

func (c *goSentinelClient) expect(want string, args ...string) bool {
	got, err := c.do(args...)
	if fmt.Sprint(got) != want {
		c.report(fmt.Sprintf("error %s: got %v, %v", args[0], got, err))
		return false
	}
	return true
}

func (c *goSentinelClient) report(event string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	fmt.Fprintln(&c.log, c.name, event)
}

func (c *goSentinelClient) output() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.log.String()
}
