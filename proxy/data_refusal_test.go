package proxy

import (
	"testing"

	"redlock-proxy/proxy/internal/carry"
	"redlock-proxy/redlock/masters"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/resp/realredis"
)

func TestCarryWithoutAQuorumKeepsTheErrorCode(t *testing.T) {
	master, locks := realredis.Run(t), &placed{}
	_, server, addr := runData(t, func(c *Config) {
		cluster, err := masters.Open(masters.Config{Masters: []masters.Addr{{Address: master.Addr}}, Logger: c.Logger})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cluster.Close)
		locks.Cluster, c.Locks = cluster, locks
	})
	locks.begin(server, membership.OnData)
	c := dial(t, addr)
	c.exchange("SET lock:a t", "+OK")
	locks.begin(server, carry.Toward(membership.OnMasters, membership.OnData))
	master.Kill()
	c.exchange("GET lock:a", "-NOQUORUM redlock-proxy: locks are moving, and a key could not be carried")
}

func TestReplicationStreamIsRefused(t *testing.T) {
	_, _, addr := runData(t)
	const refusal = "-ERR redlock-proxy does not relay replication"
	dial(t, addr).exchange("SYNC", refusal, "PSYNC ? -1", refusal, "SET cache 1", "+OK")
}
