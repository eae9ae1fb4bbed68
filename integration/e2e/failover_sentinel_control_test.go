package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

var controlledPrograms = map[string]string{
	"node-redis-5": "node ../clients/node/failover-node-redis.js node-redis-5 redis",
	"node-redis-6": "node ../clients/node/failover-node-redis.js node-redis-6 redis6",
	"redis-client": "ruby -I ../clients/ruby/vendor/lib ../clients/ruby/failover.rb",
}

// sentinelSite is three hosts with a Sentinel each. The first also has the master.
type sentinelSite struct {
	sentinels []string
	drains    bool                 // SIGTERM causes no errors
	signal    func(syscall.Signal) // goes to everything on the first host
	replace   func()               // makes another server the master, and leaves the first running
	successor func() string        // waits for the next master, and returns its address
}

func TestClientsFollowAsWithRedisSentinel(t *testing.T) {
	tier.Set(t, tier.Sentinel)
	signal := func(sig syscall.Signal) func(sentinelSite) { return func(s sentinelSite) { s.signal(sig) } }
	for _, fault := range []struct {
		name   string
		inject func(sentinelSite)
		first  int // the Sentinel that clients try first
		env    string
	}{
		{"kill", signal(syscall.SIGKILL), 0, ""},
		{"kill, seen by another Sentinel", signal(syscall.SIGKILL), 1, ""},
		{"stop", signal(syscall.SIGTERM), 0, ""},
		{"hang", signal(syscall.SIGSTOP), 0, "1"},
		{"hang, seen by another Sentinel", signal(syscall.SIGSTOP), 1, ""},
		{"replaced while running", func(s sentinelSite) { s.replace() }, 0, ""},
	} {
		for name, start := range map[string]func(*testing.T) sentinelSite{"Redis": startRedisSite, "proxies": startProxySite} {
			t.Run(fault.name+"/"+name, func(t *testing.T) {
				site := start(t)
				site.sentinels[0], site.sentinels[fault.first] = site.sentinels[fault.first], site.sentinels[0]
				clients := startControlledClients(t, "SENTINELS="+strings.Join(site.sentinels, ","), "WATCH_SENTINEL="+fault.env)
				clients.awaitProgress(t)
				fault.inject(site)
				c := dial(t, site.successor())
				clients.awaitProgress(t)
				expect(t, c, "+OK", "AUTH", sentinelClientPassword)
				expect(t, c, "+OK", "SET", "finish", "1", "PX", "600000")
				for name := range clients {
					clients.await(t, name, "done", 1)
					expect(t, c, ":0", "EXISTS", name+":held")
					if output := clients[name](); fault.name == "stop" && site.drains && strings.Contains(output, name+" error") {
						t.Errorf("errors during the drain:\n%s", strings.ReplaceAll(output, name+" ok\n", ""))
					}
				}
			})
		}
	}
}

func startControlledClients(t *testing.T, env ...string) sentinelClients {
	clients := sentinelClients{}
	env = append(env, "PASSWORD="+sentinelClientPassword, fmt.Sprint("PAUSE_MS=", sentinelPause.Milliseconds()))
	for name, program := range controlledPrograms {
		command := strings.Fields(program)
		process, err := harness.Start(command[0], command[1:], env...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(process.Kill)
		clients[name] = process.Log
	}
	return clients
}

// startProxySite starts three proxies. The first is replaced when it loses its master.
func startProxySite(t *testing.T) sentinelSite {
	master, flags := startRedis(t).Addr(), []string{"--requirepass", sentinelClientPassword}
	first, relay := startLeaderBehindRelay(t, master, flags...)
	others := startSentinelProxies(t, 2, []string{master}, flags...)
	awaitReplyWith(t, dial(t, first.sentinel), "+OK 3", "SENTINEL", "ckquorum", "mymaster")
	return sentinelSite{
		sentinels: []string{first.sentinel, others[0].sentinel, others[1].sentinel},
		drains:    true,
		signal:    first.Signal,
		replace:   func() { relay.Lose(true) },
		successor: func() string { next, _ := awaitLeader(t, others); return next.Addr },
	}
}

// startRedisSite starts a master, a replica and three Redis Sentinels.
func startRedisSite(t *testing.T) (site sentinelSite) {
	var servers [2]string
	var first []*harness.Process
	for i := range servers {
		servers[i] = freeAddr(t)
		config := fmt.Sprintf("save \"\"\nrepl-diskless-sync-delay 0\nrequirepass %s\nmasterauth %[1]s\n", sentinelClientPassword)
		if i == 0 {
			first = append(first, startConfigured(t, servers[0], config))
		} else {
			startConfigured(t, servers[i], config+"replicaof "+strings.Replace(servers[0], ":", " ", 1))
		}
	}
	master := dial(t, servers[0])
	expect(t, master, "+OK", "AUTH", sentinelClientPassword)
	awaitReplyWith(t, master, "state=online", "INFO", "replication")
	site.sentinels, first = startRedisSentinels(t, servers[0], first)
	site.signal = func(sig syscall.Signal) {
		for _, process := range first {
			process.Signal(sig)
		}
	}
	site.replace = func() { awaitReplyWith(t, dial(t, site.sentinels[0]), "+OK", "SENTINEL", "failover", "mymaster") }
	last := dial(t, site.sentinels[2])
	site.successor = func() string {
		awaitReplyWith(t, last, addrReply(servers[1]), "SENTINEL", "get-master-addr-by-name", "mymaster")
		return servers[1]
	}
	return site
}

// startRedisSentinels starts three that know each other, and adds the first to a host's processes.
func startRedisSentinels(t *testing.T, master string, host []*harness.Process) (addrs []string, _ []*harness.Process) {
	config := "sentinel monitor mymaster " + strings.Replace(master, ":", " ", 1) + " 2\nsentinel auth-pass mymaster " + sentinelClientPassword +
		"\nsentinel down-after-milliseconds mymaster 1750\nsentinel failover-timeout mymaster 3000\n"
	for i := range 3 {
		addrs = append(addrs, freeAddr(t))
		if process := startConfigured(t, addrs[i], config, "--sentinel"); i == 0 {
			host = append(host, process)
		}
	}
	for _, addr := range addrs {
		awaitReplyWith(t, dial(t, addr), "slaves=1,sentinels=3", "INFO", "sentinel")
	}
	return addrs, host
}

// startConfigured starts redis-server with a configuration file, which Sentinel may rewrite.
func startConfigured(t *testing.T, addr, config string, args ...string) *harness.Process {
	dir := t.TempDir()
	file := writeTestFile(t, filepath.Join(dir, "redis.conf"), "dir \""+dir+"\"\nbind "+strings.Replace(addr, ":", "\nport ", 1)+"\n"+config)
	process, err := harness.Start("redis-server", append([]string{file}, args...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(process.Kill)
	eventually(t, soon, func() error { _, err := harness.Do(addr, "PING"); return err })
	return process
}
