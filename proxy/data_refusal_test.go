package proxy

import (
	"testing"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/proxy/internal/migrate/carry"
	"redlock-proxy/redlock/masters"
	"redlock-proxy/redlock/membership"
)

func TestCarryWithoutAQuorumKeepsTheErrorCode(t *testing.T) {
	const buildsName = `EVAL "return redis.call('GET', KEYS[1] .. redis.call('GET', KEYS[1]))" 1 lock:a`
	for name, tt := range map[string]struct {
		from, to membership.Phase
		command  string
	}{
		"to the masters":         {membership.OnData, membership.OnMasters, "GET lock:a"},
		"back":                   {membership.OnMasters, membership.OnData, "GET lock:a"},
		"back, listing the keys": {membership.OnMasters, membership.OnData, buildsName},
	} {
		t.Run(name, func(t *testing.T) {
			carryWithoutAQuorum(t, tt.from, tt.to).exchange(tt.command, "-NOQUORUM redlock-proxy: locks are moving, and a key could not be carried")
		})
	}
}

// carryWithoutAQuorum sets lock:a, begins a migration and kills the only master.
func carryWithoutAQuorum(t *testing.T, from, to membership.Phase) *testConn {
	master, locks := realredis.Run(t), &placed{}
	_, server, addr := runData(t, func(c *Config) {
		cluster, err := masters.Open(masters.Config{Masters: []masters.Addr{{Address: master.Addr}}, Logger: c.Logger})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cluster.Close)
		locks.Cluster, c.Locks = cluster, locks
	})
	locks.begin(server, from)
	c := dial(t, addr)
	c.exchange("SET lock:a t", "+OK")
	locks.begin(server, carry.Toward(to, from))
	master.Kill()
	return c
}

func TestReplicationStreamIsRefused(t *testing.T) {
	_, _, addr := runData(t)
	const refusal = "-ERR redlock-proxy does not relay replication"
	dial(t, addr).exchange("SYNC", refusal, "PSYNC ? -1", refusal, "SET cache 1", "+OK")
}
