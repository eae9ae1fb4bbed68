package e2e

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

// Each Cluster client acquires NAME:held. It then repeats a cycle with new keys, and prints
// "NAME ok" or "NAME error …" for each. A cycle acquires and releases locks singly, in a pipeline
// and in a transaction, if the library has those in Cluster mode. It also waits for a lock: with
// Redisson for a release, and otherwise for an expiry, by the proxy's --wait. Once the key
// "finish" exists, the client extends and releases the held lock and prints "NAME done".
// Programs read NODES and PASSWORD from the environment.

const clusterClientPassword = "secret"

var clusterPrograms = []struct{ clients, command string }{
	{"redis-py", "../clients/python/.venv-redis8/bin/python ../clients/python/cluster.py redis-py"},
	{"valkey-glide", "../clients/python/.venv-glide/bin/python ../clients/python/cluster.py valkey-glide"},
	{"ioredis node-redis", "node ../clients/node/cluster.js"},
	{"phpredis", "php ../clients/php/cluster.php"},
	{"jedis lettuce redisson",
		"java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -cp ../clients/java/plain/target/classes:../clients/java/plain/target/lib/* locks.plain.Cluster"},
}

func TestClusterClientsFailOver(t *testing.T) {
	tier.Set(t, tier.ClusterClients)
	for _, name := range []string{"locks", "data"} {
		t.Run(name, func(t *testing.T) {
			flags := []string{"--requirepass", clusterClientPassword, "--wait", "*:wait=5s"}
			if name == "data" { // "finish" is on the data backend
				backend, _ := startReplicated(t) // so Redisson sends WAIT
				flags = append(flags, "--data", backend.Addr(), "--lock-keys", "*:*")
			}
			failOver(t, startClusterProxies(t, 3, startMasters(t, 3).addrs(), flags...))
		})
	}
}

// clientLimit matches the errors that docs/cluster.md lists for a change of the map. Jedis does
// not follow MOVED in a pipeline, nor Redisson in a transaction. While Redisson applies a new map,
// it may have no node for a slot, or miss the message of a release.
var clientLimit = regexp.MustCompile(`^jedis error .*JedisMovedDataException|^redisson error .*(EXECABORT|RedisNodeNotFoundException|missed the release)`)

func failOver(t *testing.T, all []clusterProxy) {
	awaitCluster(t, all)
	clients := startClusterClients(t, []string{all[0].cluster, all[1].cluster, all[2].cluster})
	awaitCycles(t, clients, "the start")
	for i, p := range all {
		p.Signal(syscall.SIGTERM)
		if code, err := p.Wait(soon); code != 0 || err != nil {
			t.Fatalf("drain: exit code %d, %v", code, err)
		}
		restartClusterProxy(t, all, i)
		awaitCycles(t, clients, "a restart")
	}
	for name, output := range clients {
		errs := regexp.MustCompile(name+" error .*").FindAllString(output(), -1)
		if errs = slices.DeleteFunc(errs, clientLimit.MatchString); len(errs) > 0 {
			t.Errorf("errors during the rolling restart: %q", errs)
		}
	}

	all[0].Kill()
	awaitCycles(t, clients, "a kill")
	restartClusterProxy(t, all, 0)
	for _, p := range all[1:] { // until they no longer treat it as new
		awaitReplyWith(t, logInToCluster(t, p), "-MOVED 3300 "+all[0].cluster, "GET", "b")
	}
	awaitCycles(t, clients, "its return")
	all[1].Kill()
	all[2].Kill()
	awaitCycles(t, clients, "a kill of the other two")

	c := logInToCluster(t, all[0])
	expect(t, c, "+OK", "SET", "finish", "1", "PX", "600000")
	for name, output := range clients {
		clients.await(t, name, "done", 1)
		expect(t, c, ":0", "EXISTS", name+":held")
		t.Logf("%s: %d cycles, %d errors", name, strings.Count(output(), name+" ok"), strings.Count(output(), name+" error"))
	}
}

func restartClusterProxy(t *testing.T, all []clusterProxy, i int) {
	t.Helper()
	p, err := all[i].Again()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Kill(); checkLog(t, p) })
	all[i].Proxy = p
	awaitCluster(t, all)
}

func awaitCluster(t *testing.T, all []clusterProxy) {
	t.Helper()
	for _, p := range all {
		awaitNodes(t, logInToCluster(t, p), all[0].cluster, all[1].cluster, all[2].cluster)
	}
}

func logInToCluster(t *testing.T, p clusterProxy) *harness.Conn {
	t.Helper()
	c := dial(t, p.cluster)
	expect(t, c, "+OK", "AUTH", clusterClientPassword)
	return c
}

// awaitCycles waits until every client has completed enough cycles to have used all proxies.
func awaitCycles(t *testing.T, clients sentinelClients, after string) {
	t.Helper()
	const cycles = 10
	begun, before := time.Now(), map[string]int{}
	for name, output := range clients {
		before[name] = strings.Count(output(), name+" ok")
	}
	for name := range clients {
		clients.await(t, name, "ok", before[name]+cycles)
	}
	t.Logf("after %s: %d cycles of every client in %v", after, cycles, time.Since(begun).Round(time.Second))
}

func startClusterClients(t *testing.T, nodes []string) sentinelClients {
	clients := sentinelClients{}
	for _, program := range clusterPrograms {
		command := strings.Fields(program.command)
		process, err := harness.Start(command[0], command[1:], "NODES="+strings.Join(nodes, ","), "PASSWORD="+clusterClientPassword)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(process.Kill)
		for name := range strings.FieldsSeq(program.clients) {
			clients[name] = process.Log
		}
	}
	for _, c := range []*goClusterClient{goRedisViaCluster(t, nodes), rueidisViaCluster(t, nodes)} {
		var running sync.WaitGroup
		running.Go(func() { c.run(t.Context()) })
		t.Cleanup(running.Wait)
		clients[c.name] = c.output
	}
	return clients
}
