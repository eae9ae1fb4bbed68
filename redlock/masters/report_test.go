package masters

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/membership"
)

// A step of a master's clock is in the report, with its size, and the offset as
// long as there is a connection.
func TestClockIsReported(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	began := time.Now()
	c := openCluster(t, servers...)
	awaitVoters(t, c, "123", "")
	// The error of a measurement is at most the time that it took.
	for _, r := range c.Report() {
		if clock := r.Clock; !clock.Known || clock.Offset.Abs() > time.Since(began) || clock.Steps != 0 {
			t.Errorf("at first: %+v", clock)
		}
	}
	stepClock(c, 1, time.Hour)
	mustCycle(t, c)
	realredis.Await(t, "the step in the report", func() bool { return c.Report()[1].Clock.Steps == 1 })
	if step := c.Report()[1].Clock.LastStep; (step.Abs() - time.Hour).Abs() > time.Since(began) {
		t.Errorf("the step is reported as %v", step)
	}
	awaitVoters(t, c, "123", "")
	if n := c.Restorations(); n[membership.Resynchronised] != 1 {
		t.Errorf("restorations: %+v", n)
	}
}

func TestWhatAMasterHasMissedOfACounterIsReported(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	c := openCluster(t, servers...)
	awaitVoters(t, c, "123", "")
	resume := testenv.Suspend(t, servers[2])
	for i := range 5 {
		change(t, c, fmt.Sprint("counter-", i), "1")
	}
	realredis.Await(t, "what it has missed", func() bool { // and perhaps the lock of who scrubs
		r := c.Report()
		return r[0].Owed == 0 && r[2].Owed >= 5 && r[2].OwedFor > 0
	})
	resume()
	realredis.Await(t, "that it has it", func() bool { return c.Report()[2].Owed == 0 })
}

// A proxy that has not used a database knows of it, or FLUSHALL would leave its locks.
func TestDatabasesOfOtherProxies(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	c, other := openCluster(t, servers...), openCluster(t, servers...)
	if _, err := other.DB(5); err != nil {
		t.Fatal(err)
	}
	realredis.Await(t, "database 5", func() bool {
		all, err := c.AllDatabases(t.Context())
		return err == nil && slices.Equal(all, []int{0, 5})
	})
}

// What is wrong in another database than 0 is reported, too.
func TestOtherDatabasesAreReported(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	c := openCluster(t, servers...)
	awaitVoters(t, c, "123", "")
	if _, err := c.DB(3); err != nil {
		t.Fatal(err)
	}
	realredis.Await(t, "votes in database 3", func() bool { return c.Quorums()[1].Ready() })
	lock := lockSwap("k", "token")
	lock.Absent.TTL = heldTTL // prolongs the delayed restart
	if out := decideIn(t, c, 3, lock); !out.Applied {
		t.Fatalf("acquire: %+v", out)
	}
	for _, s := range servers[:2] { // and nobody else to ask
		client := clientOf(t, s)
		do(t, client, "EVAL", "redis.call('SELECT', 3) return redis.call('FLUSHDB')", "0")
	}
	realredis.Await(t, "the flushed database in the report", func() bool {
		r := c.Report()[0]
		return r.Votes && strings.HasPrefix(r.Reason, "not in database 3: membership record missing")
	})
}
