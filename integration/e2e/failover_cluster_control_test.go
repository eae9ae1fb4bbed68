package e2e

import (
	"fmt"
	"maps"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"redlock-proxy/integration/internal/harness"
)

var withEvents = []string{"--notify-keyspace-events", "KE$"}

func startRedisCluster(t *testing.T) (nodes []string) {
	for i := range 3 {
		_, bus, _ := net.SplitHostPort(freeAddr(t))
		r := startRedis(t, append([]string{"--cluster-enabled", "yes", "--cluster-port", bus}, withEvents...)...)
		do(t, r.Addr(), "CLUSTER", "ADDSLOTSRANGE", fmt.Sprint(i*16384/3), fmt.Sprint((i+1)*16384/3-1))
		for _, node := range nodes {
			do(t, node, "CLUSTER", "MEET", "127.0.0.1", fmt.Sprint(r.Port), bus)
		}
		nodes = append(nodes, r.Addr())
	}
	for _, node := range nodes {
		awaitReplyWith(t, dial(t, node), "cluster_state:ok", "CLUSTER", "INFO")
	}
	return nodes
}

func TestClusterPortBehavesLikeRedisCluster(t *testing.T) {
	t.Parallel()
	backend := startRedis(t, withEvents...)
	all := startClusterProxies(t, 3, startMasters(t, 1).addrs(), append(dataBackendFlags(backend), "--drain-time", "1h")...)
	proxies, control := []string{all[0].cluster, all[1].cluster, all[2].cluster}, startRedisCluster(t)
	for _, node := range proxies {
		awaitNodes(t, dial(t, node), proxies...)
	}
	for name, nodes := range map[string][]string{"Redis Cluster": control, "proxies": proxies} {
		t.Run(name, func(t *testing.T) {
			checkFunctionsOnEveryNode(t, nodes)
			eventually(t, soon, func() error { // a stalled proxy causes duplicates
				if n := countDuplicateEvents(t, subscribeToEvents(t, nodes...), nodes); n > 0 {
					return fmt.Errorf("%d duplicates", n)
				}
				return nil
			})
		})
	}
	if n := countDuplicateEvents(t, subscribeToEvents(t, all[0].Addr), proxies); n > 0 {
		t.Errorf("%d duplicates on the client port", n)
	}

	subscribers, c := subscribeToEvents(t, proxies...), dial(t, proxies[0])
	all[0].Signal(syscall.SIGTERM)
	countDuplicateEvents(t, subscribers, proxies)
	awaitNodes(t, c, proxies[1:]...)
	for _, key := range []string{"lock:a", "data"} {
		do(t, all[1].Addr, "SET", key, "t", "PX", "600000")
		awaitReplyWith(t, c, "-MOVED", "SET", key, "rival", "NX", "PX", "600000")
		for commands, want := range map[string]string{ // no write overtakes a redirected one
			"SET KEY 1 | WATCH KEY | MULTI | SET KEY 2 | EXEC":                 "-MOVED OK OK -MOVED -EXECABORT",
			"SET KEY 1 | WATCH KEY | SET KEY 2 | UNWATCH":                      "-MOVED OK -MOVED OK",
			"WATCH KEY; UNWATCH | SET KEY 1 | WATCH KEY | SET KEY 2 | UNWATCH": "OK OK -MOVED OK -MOVED OK",
			"WATCH KEY | GET KEY; MULTI | EXPIRE KEY 600 | EXEC":               `OK "t" OK QUEUED <:1>`,
		} {
			expectReplies(t, c, strings.ReplaceAll(commands, "KEY", key), want)
		}
		expectReplies(t, c, strings.ReplaceAll("WATCH KEY; GET KEY; MULTI | DEL KEY | EXEC", "KEY", key), `OK "t" OK QUEUED <:1>`)
	}
}

func checkFunctionsOnEveryNode(t *testing.T, nodes []string) {
	const library = "#!lua name=mine\nredis.register_function('one', function() return 1 end)"
	for _, step := range [][]string{
		{`"mine"`, "FUNCTION", "LOAD", library},
		{"-ERR Library 'mine' already exists", "FUNCTION", "LOAD", library + " -- changed"},
		{"-ERR Missing library metadata", "FUNCTION", "LOAD", "nonsense"},
		{`"mine"`, "FUNCTION", "LOAD", "REPLACE", library + " -- changed"},
		{"-ERR Library 'mine' already exists", "FUNCTION", "LOAD", library},
		{":1", "FCALL", "one", "0"},
		{"+OK", "FUNCTION", "DELETE", "mine"},
		{"[]", "FUNCTION", "LIST"},
	} {
		for _, node := range nodes {
			expect(t, dial(t, node), step[0], step[1:]...)
		}
	}
}

func subscribeToEvents(t *testing.T, nodes ...string) (subscribers []*harness.Conn) {
	for _, node := range nodes {
		c := dial(t, node)
		on(t, c, "PSUBSCRIBE", "__keyspace@0__:*")
		on(t, c, "SUBSCRIBE", "__keyevent@0__:set")
		on(t, c, "SUBSCRIBE", "end")
		subscribers = append(subscribers, c)
	}
	return subscribers
}

// countDuplicateEvents writes keys, and fails the test if an event reaches no subscriber.
func countDuplicateEvents(t *testing.T, subscribers []*harness.Conn, nodes []string) (duplicates int) {
	t.Helper()
	const keys = 30
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: nodes, ReadTimeout: soon})
	defer func() { _ = client.Close() }()
	for i := range keys {
		if err := client.Set(t.Context(), fmt.Sprint("order__:", i), 1, 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	do(t, nodes[0], "PUBLISH", "end", "")
	events := map[string]int{}
	for _, c := range subscribers {
		for message, err := c.Read(); message != `["message" "end" ""]`; message, err = c.Read() {
			if events[message]++; err != nil {
				t.Fatal(err)
			}
		}
	}
	if len(events) != 2*keys {
		t.Fatalf("got %d distinct events, want %d", len(events), 2*keys)
	}
	for n := range maps.Values(events) {
		duplicates += n - 1
	}
	return duplicates
}
