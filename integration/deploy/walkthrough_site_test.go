package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

const (
	existingPassword = "existing-secret"
	mastersPassword  = "masters-secret"
)

// siteMachines are the walk-through's machines, by the prompts that stand for them.
var siteMachines = map[string][]string{
	"all":     {"app", "proxy-1", "proxy-2", "redis-1", "redis-2", "redis-3"},
	"masters": {"redis-1", "redis-2", "redis-3"},
	"proxies": {"proxy-1", "proxy-2"},
}

// site is a network of systemd machines without a route to the outside.
type site struct {
	t         *testing.T
	machines  map[string]*systemdHost
	hostsFile string
}

// bootSite starts the machines as the walk-through finds them. Only the Redis on cache is running.
func bootSite(t *testing.T, dist string) *site {
	t.Helper()
	copyRedis8(t, dist)
	s := &site{t: t, machines: map[string]*systemdHost{}}
	hosts := "127.0.0.1 localhost\n"
	for i, name := range append([]string{"cache"}, siteMachines["all"]...) {
		s.machines[name] = bootMachine(t, dist, name)
		ip := fmt.Sprint("10.201.0.", i+1)
		s.connect(name, ip)
		hosts += ip + " " + name + "\n"
	}
	s.hostsFile = writeFile(t, dist, "hosts", hosts)
	for _, h := range s.machines {
		// conda-forge's Redis cannot notify systemd.
		h.run(`cp /dist/hosts /etc/hosts
			install -Dm644 /dev/stdin /etc/systemd/system/redis-server.service.d/redis8.conf <<-END
				[Service]
				Type=exec
				ExecStart=
				ExecStart=/dist/redis8/bin/redis-server /etc/redis/redis.conf
				ExecPaths=/dist/redis8
			END
			systemctl daemon-reload`)
	}
	s.machines["cache"].run(`printf '%s\n' 'dir /var/lib/redis' 'requirepass ` + existingPassword + `' >/etc/redis/redis.conf
		systemctl start redis-server`)
	s.machines["cache"].await(shellPreamble+"redis-cli info server", "redis_version:8.")
	return s
}

// copyRedis8 puts the server, and the libraries that it brings along, where the machines see them.
func copyRedis8(t *testing.T, dist string) {
	t.Helper()
	server := os.Getenv("TEST_REDIS8_SERVER")
	if _, err := os.Stat(server); err != nil {
		lacks(t, "Redis 8 in TEST_REDIS8_SERVER")
	}
	runIn(t, dist, "bash", "-euc", `install -D "$1" redis8/bin/redis-server
		install -D "$2"/../lib/lib{ssl,crypto}.so.* -t redis8/lib`, "bash", server, filepath.Dir(server))
}

// connect attaches a machine to a bridge, which is on cache.
func (s *site) connect(name, ip string) {
	s.t.Helper()
	cache, h := s.machines["cache"], s.machines[name]
	if h == cache {
		cache.run("ip link add lan type bridge")
	} else {
		runIn(s.t, ".", "nsenter", "--net", "--target", cache.init,
			"ip", "link", "add", name, "up", "master", "lan", "type", "veth", "peer", "name", "lan", "netns", h.init)
	}
	h.run("ip address add " + ip + "/24 dev lan; ip link set lan up")
}

// onApp returns a command that runs a program of this machine with the network and names of app.
func (s *site) onApp(command ...string) []string {
	return append([]string{"--net", "--uts", "--target", s.machines["app"].init,
		"unshare", "--mount", "sh", "-ec", `mount --bind "$0" /etc/hosts; exec "$@"`, s.hostsFile}, command...)
}

func (s *site) startOnApp(command ...string) *harness.Process {
	s.t.Helper()
	return startProcess(s.t, "nsenter", s.onApp(command...)...)
}

// named returns the machines for which a prompt stands.
func (s *site) named(prompt string) (machines []*systemdHost) {
	s.t.Helper()
	names := siteMachines[prompt]
	if names == nil {
		names = []string{prompt}
	}
	for _, name := range names {
		if s.machines[name] == nil {
			s.t.Fatalf("there is no machine %q", name)
		}
		machines = append(machines, s.machines[name])
	}
	return machines
}

// shellPreamble prepares a shell as the page asks. redis-cli formats its replies as on a terminal.
const shellPreamble = "export REDISCLI_AUTH=" + existingPassword + "; MASTERS_PASSWORD=" + mastersPassword + `
	redis-cli() { command redis-cli --no-raw "$@"; }
	cd /dist
`

// shellQuote returns text as one word of a shell command.
func shellQuote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
