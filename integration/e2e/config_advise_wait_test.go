package e2e

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
	"redlock-proxy/integration/internal/tier"
)

var advisedWait = regexp.MustCompile(`(?m)^ +redlock-proxy .* (--data-wait \S+)`)

// advisedWaitFlags returns the --data-wait of the advice's commands with its value, or nil.
func advisedWaitFlags(advice string) []string {
	if match := advisedWait.FindStringSubmatch(advice); match != nil {
		return strings.Fields(match[1])
	}
	return nil
}

// expectWaitAdvice runs advise while a lock is used, and checks whether its commands have --data-wait.
func expectWaitAdvice(t *testing.T, r *harness.Redis, want bool, during func()) {
	t.Helper()
	c := dial(t, r.Addr())
	advice := adviseDuring(t, c, r.Addr(), func() {
		during()
		expect(t, c, "+OK", "SET", "lock:1", "t", "NX", "EX", "600")
		expect(t, c, ":1", "DEL", "lock:1")
	})
	if n := len(advisedWait.FindAllString(advice, -1)); n != map[bool]int{true: 2}[want] {
		t.Errorf("%d commands have --data-wait:\n%s", n, advice)
	}
	if !strings.Contains(advice, "--data-wait 10s") || !strings.Contains(advice, "leases of three times that wait") {
		t.Errorf("want the flag and its price:\n%s", advice)
	}
}

func TestAdviseAddsDataWaitForQueueingClients(t *testing.T) {
	useServerFrom(t, "TEST_REDIS8_SERVER")
	for name, queues := range map[string]bool{"ioredis": true, "node-redis(shop)": true, "redis-py": false, "ioredis-like": false} {
		t.Run(name, func(t *testing.T) {
			r := startRedis(t)
			expectWaitAdvice(t, r, queues, func() { do(t, r.Addr(), "client", "SETINFO", "LIB-NAME", name) })

			c := dial(t, r.Addr())
			expect(t, c, "+OK", "CLIENT", "SETINFO", "LIB-NAME", name)
			expectWaitAdvice(t, r, queues, func() {})
		})
	}
}

func TestAdviseRecognizesRealQueueingClients(t *testing.T) {
	tier.Set(t, tier.Apps)
	for _, library := range writerLibraries {
		t.Run(library.name, func(t *testing.T) {
			useServerFrom(t, "TEST_REDIS8_SERVER")
			r := startRedis(t)
			expectWaitAdvice(t, r, library.queues, func() { startSetWriter(t, library, writerRoute{address: r.Addr()}) })
			expectWaitAdvice(t, r, library.queues, func() {})
		})
	}
	t.Run("node-redlock by its scripts", func(t *testing.T) {
		const program = `const client = new (require('ioredis'))(process.argv[1]);
new (require('redlock4'))([client]).lock('lock:2', 600000).then(() => client.quit());`
		r := startRedis(t)
		node := exec.Command("node", "-e", program, r.Addr())
		node.Dir = "../clients/node"
		if out, err := node.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		expectWaitAdvice(t, r, true, func() {})
	})
}
