package e2e

import (
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"redlock-proxy/integration/internal/harness"
)

// TestManualFreesAPulpWorkersLocks runs a repair script on more locks than one script may use.
func TestManualFreesAPulpWorkersLocks(t *testing.T) {
	t.Parallel()
	const (
		page       = "../../docs/clients.md"
		dead, live = "1@dead", "2@live"
		tasks      = 350 // with three locks each
	)
	patterns := submatch(`\| Pulp \|.*--lock-keys '([^']+)'`, read(t, page))
	if patterns == "" {
		t.Fatalf("%s has no --lock-keys for Pulp", page)
	}
	backend := startRedis(t).Addr()
	p := startProxy(t, startMasters(t, 3), "--data", backend, "--lock-keys", patterns)
	c := dial(t, p.Addr)
	holdPulpLocks(t, c, dead, tasks)
	expect(t, dial(t, backend), "[]", "KEYS", "pulp:*")

	// The dead worker's list can be stale, and other workers can share its resources.
	const taken, shared = "pulp:resource_lock:exclusive:0", "pulp:resource_lock:shared:0"
	expect(t, c, ":1", "DEL", "task:0")
	expect(t, c, "+OK", "SET", taken, live)
	expect(t, c, ":1", "SADD", shared, live)

	args := append([]string{"testdata/pulp-free-locks.sh", dead}, strings.Fields(cliAddress(t, p))...)
	for range 2 { // it must be safe to repeat
		if out, err := exec.CommandContext(t.Context(), "sh", args...).CombinedOutput(); err != nil {
			t.Fatalf("the script: %v\n%s", err, out)
		}
		expect(t, c, "[]", "KEYS", "task:*")
		expect(t, c, `["`+taken+`"]`, "KEYS", "pulp:resource_lock:exclusive:*")
		expect(t, c, `["`+shared+`"]`, "KEYS", "pulp:resource_lock:shared:*")
		expect(t, c, `"`+live+`"`, "GET", taken)
		expect(t, c, `["`+live+`"]`, "SMEMBERS", shared)
		expect(t, c, ":0", "EXISTS", "pulp:owner_locks:"+dead)
	}
}

// holdPulpLocks stores locks in Pulp's layout. The lock of a task or an exclusive resource is a string
// with the worker's name, and a shared one is a set of names. Another set lists each worker's locks.
func holdPulpLocks(t *testing.T, c *harness.Conn, worker string, tasks int) {
	t.Helper()
	const acquire = `
		redis.call("SET", KEYS[1], ARGV[1])
		redis.call("SET", KEYS[2], ARGV[1])
		redis.call("SADD", KEYS[3], ARGV[1])
		return redis.call("SADD", KEYS[4], KEYS[1], KEYS[2], KEYS[3])`
	for task := range tasks {
		id := strconv.Itoa(task)
		expect(t, c, ":3", "EVAL", acquire, "4",
			"task:"+id, "pulp:resource_lock:exclusive:"+id, "pulp:resource_lock:shared:"+id, "pulp:owner_locks:"+worker, worker)
	}
}
