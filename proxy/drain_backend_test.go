package proxy

import (
	"testing"

	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/redlock/membership"
)

const checkingOwner = `EVAL "if redis.call('get',KEYS[1]) == ARGV[1] then return 1 end return 0" 1`

// finishJob runs the commands of a client that holds lock:a, and wants a close only after its release.
func finishJob(c *testConn) {
	c.t.Helper()
	c.exchange(
		"INCR done", ":1",
		"DEL done", ":1",
		acquireOf("lock:b"), "+OK",
		releaseOf("lock:b"), ":1",
		checkingOwner+" lock:a me", ":1",
		extending+" lock:a me 60000", ":1",
		releaseOf("lock:a"), ":1")
	c.wantEnd()
}

func TestDrainWaitsForAReleaseDuringADryRun(t *testing.T) {
	_, s, addr := runData(t, withKeys(t, data.Config{TryLockKeys: []string{"lock:*"}}))
	c := dial(t, addr)
	c.exchange("PING", "+PONG")
	s.part(partSettled)
	c.exchange(acquireOf("lock:a"), "+OK")
	finishJob(c)
}

func TestDrainWaitsForAReleaseDuringAMigration(t *testing.T) {
	for name, tt := range map[string]struct{ atAcquire, atRelease membership.Phase }{
		"on the backend":        {membership.OnData, membership.OnData},
		"left on the backend":   {membership.OnData, membership.ToMasters},
		"moving to the masters": {membership.ToMasters, membership.ToMasters},
		"moved to the masters":  {membership.ToMasters, 4 + membership.OnMasters},
		"on the masters":        {4 + membership.OnMasters, 4 + membership.OnMasters},
		"left on the masters":   {4 + membership.OnMasters, 4 + membership.ToData},
		"moving to the backend": {4 + membership.ToData, 4 + membership.ToData},
	} {
		t.Run(name, func(t *testing.T) {
			s, addr, begin := runPlaced(t)
			begin(tt.atAcquire)
			c := dial(t, addr)
			c.exchange("PING", "+PONG")
			s.part(partSettled)
			c.exchange(acquireOf("lock:a"), "+OK")
			begin(tt.atRelease)
			finishJob(c)
		})
	}
}

func TestDrainClosesADataConnectionAfterItsNextReply(t *testing.T) {
	_, s, addr := runData(t)
	c := dial(t, addr)
	c.exchange("SET page v", "+OK")
	s.part(partSettled)
	c.exchange("INCR visits", ":1")
	c.wantEnd()
}
