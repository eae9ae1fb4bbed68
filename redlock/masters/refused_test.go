package masters

import (
	"fmt"
	"strings"
	"testing"

	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/membership"
)

// allRefuse waits until all masters are reported to refuse something, or nothing.
func allRefuse(t *testing.T, c *Cluster, want membership.Cause) {
	t.Helper()
	realredis.Await(t, fmt.Sprint("cause ", want, " of all masters"), func() bool {
		for _, r := range c.Report() {
			if r.Cause != want {
				return false
			}
		}
		return true
	})
}

// TestFullMemoryStopsNewLocksOnly: whoever holds a lock can keep it and give it
// back, also by commands that set a string. All of it is known without traffic.
func TestFullMemoryStopsNewLocksOnly(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	c := openCluster(t, servers...)
	awaitVoters(t, c, "123", "")
	for _, key := range []string{"a", "b"} {
		if out := decideOn(t, c, lockSwap(key, "token")); !out.Applied {
			t.Fatalf("acquire: %+v", out)
		}
	}
	c.Drain(t.Context())
	for _, s := range servers {
		s.Must("CONFIG SET maxmemory 1")
	}
	allRefuse(t, c, membership.RefusesLocks)
	const words = "rejects new locks: OOM command not allowed when used memory > 'maxmemory'"
	if r := c.Report()[0]; !r.Votes || r.Locks() || !r.Extends() || r.Reason != "it "+words {
		t.Errorf("report: %+v", r)
	}
	if out := decideOn(t, c, lockSwap("new", "token")); out.Err == nil || !strings.Contains(out.Err.Error(), " "+words) {
		t.Errorf("acquire: %+v", out)
	}
	again := redlock.Leaf{Effect: redlock.Set, Value: []byte("token"), TTL: 30_000}
	both := redlock.Swap{Key: []byte("a"), HasToken: true, Token: []byte("token"), Mine: again, And: []redlock.Part{{Key: []byte("b"), HasToken: true, Token: []byte("token"), Mine: again}}}
	if out := decideOn(t, c, both); out.Err != nil || !out.Applied {
		t.Errorf("extend of two keys by SET: %+v", out)
	}
	for _, step := range []struct {
		name, key, token string
		mine             redlock.Leaf
	}{
		{"extend", "a", "token", redlock.Leaf{Effect: redlock.Expire, TTL: 30_000}},
		{"extend by SET", "a", "token", again},
		{"another token", "b", "token", redlock.Leaf{Effect: redlock.Set, Value: []byte("other"), TTL: 30_000}},
		{"release", "a", "token", redlock.Leaf{Effect: redlock.Delete}},
		{"release", "b", "other", redlock.Leaf{Effect: redlock.Delete}},
	} {
		if out := decideOn(t, c, redlock.Swap{Key: []byte(step.key), HasToken: true, Token: []byte(step.token), Mine: step.mine}); out.Err != nil || !out.Applied {
			t.Errorf("%s of %s: %+v", step.name, step.key, out)
		}
	}
	for _, s := range servers {
		s.Must("CONFIG SET maxmemory 0")
	}
	allRefuse(t, c, membership.NoCause)
	if keys := do(t, clientOf(t, servers[0]), "KEYS", "*try*"); fmt.Sprint(keys.AsStrSlice()) != "[] <nil>" {
		t.Errorf("trying left keys behind: %v", keys)
	}
	mustCycle(t, c)
}

// TestMastersThatChangeNothingHaveNoVoteOnExtends, but on reads.
func TestMastersThatChangeNothingHaveNoVoteOnExtends(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	c := openCluster(t, servers...)
	awaitVoters(t, c, "123", "")
	if out := decideOn(t, c, lockSwap("a", "token")); !out.Applied {
		t.Fatalf("acquire: %+v", out)
	}
	c.Drain(t.Context())
	for _, s := range servers {
		s.Must("CONFIG SET min-replicas-to-write 1")
	}
	allRefuse(t, c, membership.RefusesWrites)
	if r := c.Report()[0]; !r.Votes || r.Locks() || r.Extends() || r.Reason != "it rejects new locks, extends and releases: NOREPLICAS Not enough good replicas to write" {
		t.Errorf("report: %+v", r)
	}
	if out := decideOn(t, c, redlock.Swap{Key: []byte("a")}); out.Err != nil || string(out.State.Value) != "token" {
		t.Errorf("read: %+v", out)
	}
}

// A master that changes nothing can not be told that another one has lost its locks either.
// Then these are waited for, as if it were down.
func TestAMasterThatRefusesWritesKeepsNoOtherOut(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 3)
	c := openCluster(t, servers...)
	awaitVoters(t, c, "123", "")
	servers[1].Must("CONFIG SET min-replicas-to-write 1")
	realredis.Await(t, "that it refuses writes", func() bool { return c.Report()[1].Cause == membership.RefusesWrites })
	servers[2].Kill()
	awaitVoters(t, c, "12", "")
	servers[2].Start()
	awaitVoters(t, c, "123", "")
	mustCycle(t, c)
}
