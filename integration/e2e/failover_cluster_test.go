package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"redlock-proxy/integration/internal/harness"
)

// clusterProxy is a proxy with a Cluster port.
type clusterProxy struct {
	*harness.Proxy
	cluster string
}

// startClusterProxies returns the proxies in the order of their slots.
func startClusterProxies(t *testing.T, n int, masters []string, flags ...string) (all []clusterProxy) {
	t.Helper()
	for range n {
		addr := freeAddr(t)
		all = append(all, clusterProxy{startProxyOn(t, masters, append([]string{"--cluster-listen", addr}, flags...)...), addr})
	}
	slices.SortFunc(all, func(a, b clusterProxy) int { return strings.Compare(a.cluster, b.cluster) })
	return all
}

var nodeWithSlots = regexp.MustCompile(`[0-9a-f]{40} (\S+)@\d+ \S+ - 0 0 1 connected \d`)

// nodesWithSlots returns the addresses to which a reply of CLUSTER NODES gives slots.
func nodesWithSlots(reply string) (addresses []string) {
	for _, node := range nodeWithSlots.FindAllStringSubmatch(reply, -1) {
		addresses = append(addresses, node[1])
	}
	return addresses
}

// awaitNodes waits until CLUSTER NODES gives slots to exactly these addresses.
func awaitNodes(t *testing.T, c *harness.Conn, want ...string) {
	t.Helper()
	want = slices.Sorted(slices.Values(want))
	eventually(t, soon, func() error {
		if reply := on(t, c, "CLUSTER", "NODES"); !slices.Equal(nodesWithSlots(reply), want) {
			return fmt.Errorf("got %s, want %v", reply, want)
		}
		return nil
	})
}

func TestClusterPortOfOneProxy(t *testing.T) {
	t.Parallel()
	users := filepath.Join(t.TempDir(), "users.acl")
	rules := "user default on >secret ~* &* +@all\nuser app on >secret ~lock:* -@all +set +cluster|slots\n"
	if err := os.WriteFile(users, []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	p := startClusterProxies(t, 1, nil, "--aclfile", users)[0]
	c, standalone := dial(t, p.cluster), dial(t, p.Addr)
	for _, command := range []string{"CLUSTER SLOTS", "SENTINEL HEARTBEAT guess", "GET lock:a"} {
		expect(t, c, "-NOAUTH Authentication required.", strings.Fields(command)...)
	}
	expect(t, c, "+OK", "AUTH", "secret")
	expect(t, standalone, "+OK", "AUTH", "secret")
	id, port := on(t, c, "CLUSTER", "MYID"), strings.TrimPrefix(p.cluster, "127.0.0.1")
	slots := fmt.Sprintf(`[[:0 :16383 ["127.0.0.1" %s %s []]]]`, port, id)
	for command, want := range map[string][2]string{ // on the Cluster port and on the client port
		"CLUSTER SLOTS":              {slots, "cluster support disabled"},
		"CLUSTER SHARDS":             {`[["slots" [:0 :16383] "nodes" [["id" ` + id, "cluster support disabled"},
		"CLUSTER INFO":               {`cluster_state:ok\r\n`, "cluster support disabled"},
		"CLUSTER KEYSLOT 123456789":  {":12739", "cluster support disabled"}, // the specification's test vector
		"CLUSTER KEYSLOT x{a}":       {":15495", "cluster support disabled"},
		"CLUSTER FAILOVER":           {"unknown subcommand", "cluster support disabled"},
		"ASKING":                     {"+OK", "cluster support disabled"},
		"HELLO":                      {`"mode" "cluster"`, `"mode" "standalone"`},
		"INFO":                       {"cluster_enabled:1", "cluster_enabled:0"},
		"CONFIG GET cluster-enabled": {`"yes"`, `"no"`},
		"PUBSUB SHARDNUMSUB":         {"-ERR", "[]"},
		"EXISTS a b":                 {":0", ":0"}, // no CROSSSLOT
	} {
		for i, conn := range []*harness.Conn{c, standalone} {
			if got := on(t, conn, strings.Fields(command)...); !strings.Contains(got, want[i]) {
				t.Errorf("%s: got %s, want %s", command, got, want[i])
			}
		}
	}
	expect(t, c, "+OK", "AUTH", "app", "secret")
	expect(t, c, slots, "CLUSTER", "SLOTS")
	for _, command := range []string{"CLUSTER NODES", "SET other 1"} {
		if got := on(t, c, strings.Fields(command)...); !strings.HasPrefix(got, "-NOPERM") {
			t.Errorf("%s: got %s, want NOPERM", command, got)
		}
	}
}

func TestClusterListsEachKeyOnce(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"locks", "data"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var flags, want []string
			if name == "data" {
				flags = []string{"--data", startRedis(t).Addr(), "--lock-keys", "lock:*"}
			}
			all := startClusterProxies(t, 3, startMasters(t, 1).addrs(), flags...)
			standalone := dial(t, all[0].Addr)
			for i := range 30 {
				for _, key := range []string{fmt.Sprint("lock:", i), fmt.Sprint("other:", i)} {
					expect(t, standalone, "+OK", "SET", key, "token", "NX", "PX", "600000")
					want = append(want, key)
				}
			}
			for _, p := range all {
				awaitNodes(t, dial(t, p.cluster), all[0].cluster, all[1].cluster, all[2].cluster)
				if info := do(t, p.cluster, "INFO"); !strings.Contains(info, "redis_mode:cluster") || !strings.Contains(info, "cluster_enabled:1") {
					t.Errorf("INFO does not show cluster mode: %s", info)
				}
			}
			slices.Sort(want)
			total := on(t, standalone, "DBSIZE")
			eventually(t, soon, func() error { // the map changes if a proxy stalls
				keys, scanned, size := listOnEveryNode(t, all)
				if !slices.Equal(keys, want) || !slices.Equal(scanned, want) || fmt.Sprint(":", size) != total {
					return fmt.Errorf("KEYS: %v\nSCAN: %v\nDBSIZE: %d\nwant %v and %s", keys, scanned, size, want, total)
				}
				return nil
			})
		})
	}
}

func listOnEveryNode(t *testing.T, all []clusterProxy) (keys, scanned []string, size int64) {
	for _, p := range all {
		node := redis.NewClient(&redis.Options{Addr: p.cluster, ReadTimeout: soon})
		keys = append(keys, node.Keys(t.Context(), "*").Val()...)
		page, cursor := node.Scan(t.Context(), 0, "", 7).Val()
		for scanned = append(scanned, page...); cursor != 0; scanned = append(scanned, page...) {
			page, cursor = node.Scan(t.Context(), cursor, "", 7).Val()
		}
		size += node.DBSize(t.Context()).Val()
		_ = node.Close()
	}
	return slices.Sorted(slices.Values(keys)), slices.Sorted(slices.Values(scanned)), size
}

func TestClusterDrainAndKill(t *testing.T) {
	t.Parallel()
	all := startClusterProxies(t, 3, startMasters(t, 1).addrs(), "--drain-time", "1h")
	drains, dies, stays := all[0], all[1], all[2] // the key "a" is in the last range
	c := dial(t, drains.cluster)
	awaitNodes(t, c, drains.cluster, dies.cluster, stays.cluster)
	c.Queue("SET", "a", "token", "NX", "PX", "600000")
	expect(t, c, "+OK", "PING") // a pipeline is served by any proxy
	if got, err := c.Read(); got != "+PONG" {
		t.Fatalf("got %s, %v; want PONG", got, err)
	}
	awaitReplyWith(t, c, "-MOVED 15495 "+stays.cluster, "GET", "a")

	drains.Signal(syscall.SIGTERM)
	dies.Kill()
	awaitNodes(t, c, stays.cluster)
	awaitReplyWith(t, c, "-MOVED 3300 "+stays.cluster, "SET", "b", "token")
	if failures := do(t, drains.Addr, "REDLOCK", "FAILURES"); strings.Contains(failures, "MOVED") {
		t.Errorf("a redirect is listed as a failure: %s", failures)
	}
	last := dial(t, stays.cluster)
	awaitNodes(t, last, stays.cluster)
	expect(t, last, ":1", "DELEX", "a", "IFEQ", "token")
}

// Redisson resends its unanswered acquires when it drops a node. It sends them with WAIT if it has seen replicas.
func TestDrainingClusterNodeRunsNoAcquireOfRedisson(t *testing.T) {
	t.Parallel()
	const acquire = "redis.call('hincrby', KEYS[1], ARGV[2], 1); redis.call('pexpire', KEYS[1], ARGV[1]); return nil;"
	all := startClusterProxies(t, 2, startMasters(t, 1).addrs(), "--drain-time", "1h")
	drains, stays := all[0], all[1]
	c := dial(t, drains.cluster)
	awaitNodes(t, c, drains.cluster, stays.cluster)
	drains.Signal(syscall.SIGTERM)
	awaitNodes(t, c, stays.cluster)

	// The other proxy is still new, so it gets no other redirects yet.
	client := dial(t, drains.cluster)
	expect(t, client, "+PONG", "PING") // a connection's first command is always a batch of its own
	client.Queue("EVAL", acquire, "1", "lock", "600000", "c7e3808d-83d5-4c74-a499-d1af99bb6cfa:1")
	expectPart(t, on(t, client, "WAIT", "0", "0"), "-MOVED")
	expect(t, dial(t, stays.Addr), ":0", "EXISTS", "lock")
}

// The proxies can reach each other only through their Cluster ports, which require client
// certificates and a password.
func TestClusterProxyCutOffFromMasters(t *testing.T) {
	t.Parallel()
	master, ca := startRedis(t), newPKI(t)
	relay, err := harness.StartRelay(master.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(relay.Close)
	start := func(master string) (string, *harness.Conn) {
		addr := startClusterProxies(t, 1, []string{master}, ca.flags(freeAddr(t), "--cluster-tls", "--requirepass=secret")...)[0].cluster
		c := dialTLS(t, addr, ca.config(t, ca.client))
		expect(t, c, "+OK", "AUTH", "secret")
		return addr, c
	}
	cutOffAddr, cutOff := start(relay.Addr())
	otherAddr, other := start(master.Addr())
	awaitNodes(t, cutOff, cutOffAddr, otherAddr)
	awaitNodes(t, other, cutOffAddr, otherAddr)

	relay.Lose(true)
	awaitNodes(t, cutOff, otherAddr)
	awaitNodes(t, other, otherAddr)
	awaitReplyWith(t, cutOff, "-MOVED 15495 "+otherAddr, "GET", "a")
}

func TestPlaintextClusterPortBesideClientCertificates(t *testing.T) {
	t.Parallel()
	ca := newPKI(t)
	for flags, warns := range map[string]bool{
		"--cluster-listen :7000 --requirepass secret":                       true,
		"--cluster-listen :7000 --protected-mode no":                        true,
		"--cluster-listen :7000":                                            false, // protected mode
		"--cluster-listen 127.0.0.1:7000 --requirepass secret":              false,
		"--cluster-listen :7000 --requirepass secret --cluster-tls":         false,
		"--cluster-listen :7000 --requirepass secret --tls-auth-clients no": false,
	} {
		code, output := runProxy(t, nil, ca.flags("6390", strings.Fields("--print-config "+flags)...)...)
		if code != 0 || strings.Contains(output, "set --cluster-tls") != warns {
			t.Errorf("%s: want a warning: %t; got exit code %d and %s", flags, warns, code, output)
		}
	}
}
