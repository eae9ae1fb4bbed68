package masters

import (
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"testing"
)

func TestGrantSurvivesRollingRestart(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	c := openCluster(t, servers...)
	awaitVoters(t, c, "123", "")
	lock := lockSwap("k", "1")
	lock.Absent.TTL = redlock.Forever
	decideOn(t, c, lock)
	q, _ := c.DB(0)
	q.Drain(t.Context())
	number := fence(t, c, "1", true)
	want := codec.Tag{ID: decideOn(t, c, redlock.Swap{Key: lock.Key}).State.ID, Fence: number}
	for _, s := range servers {
		restart(t, c, s)
		client := clientOf(t, s)
		realredis.Await(t, "the master has the lock's ID and fencing token", func() bool {
			got, _ := do(t, client, "GET", codec.CompanionKey("redlock", "k")).ToString()
			return want.ID != 0 && got == want.String()
		})
		awaitVoters(t, c, "123", "")
	}
	if got := fence(t, c, "1", false); got != number {
		t.Errorf("fencing token %d, want %d", got, number)
	}
}
