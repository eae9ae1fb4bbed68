package masters

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"redlock-proxy/internal/grants"
	"redlock-proxy/internal/testenv/realredis"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/masters/internal/codec"
)

func awaitStop(t *testing.T, c *Cluster, what string, holds func(health.Stop) bool) (stop health.Stop) {
	t.Helper()
	defer func() {
		if t.Failed() {
			t.Logf("the last answer was %+v", stop)
		}
	}()
	realredis.Await(t, what, func() bool {
		stop = c.OKToStop()
		return holds(stop)
	})
	return stop
}

func awaitOKToStop(t *testing.T, c *Cluster) health.Stop {
	t.Helper()
	return awaitStop(t, c, "a master may be stopped", func(s health.Stop) bool { return s.OK })
}

func TestOKToStopAwaitsRepairs(t *testing.T) {
	t.Parallel()
	c, servers, m := openUnscrubbed(t)
	plantLeftover(servers[2], "leftover", "a")
	plantLeftover(servers[2], "outvoted", "a")
	do(t, m[2], "SET", "short", "b", "EX", "600")
	do(t, m[2], "RPUSH", "foreign", "no lock")
	plantFreeze(t, m[2], "placeholder", frozenCopy("marker", codec.PlaceholderTag.String())...)
	for _, key := range []string{"missing", "outvoted", "short"} {
		do(t, m[0], "SET", key, "b", "EX", "3600")
		do(t, m[1], "SET", key, "b", "EX", "3600")
	}
	if stop := awaitOKToStop(t, c); stop.Disputed != 0 {
		t.Errorf("got %+v, want no disputed key", stop)
	}
	for key, want := range map[string]string{"missing": "b/0 1h", "outvoted": "b/0 1h", "short": "b/0 1h"} {
		if got := heldAt(t, c.databases[0].reconciler.ups[2], key); got != want {
			t.Errorf("%s: got %s, want %s", key, got, want)
		}
	}
	leftovers, _ := do(t, m[2], "EXISTS", "leftover").AsInt64()
	placeholders, _ := do(t, m[2], "HEXISTS", "placeholder", "copy").AsInt64()
	if leftovers+placeholders > 0 {
		t.Errorf("got %d leftovers and %d placeholders, want none", leftovers, placeholders)
	}
}

func TestOKToStopNamesAKeyThatCannotBeRepaired(t *testing.T) {
	t.Parallel()
	c, _, m := openUnscrubbed(t)
	do(t, m[0], "SET", "lock", "a", "EX", "3600")
	do(t, m[1], "SET", "lock", "a", "EX", "3600")
	do(t, m[2], "RPUSH", "lock", "in the way")
	awaitStop(t, c, "the key is named", func(s health.Stop) bool {
		if s.OK {
			t.Fatal("got OK while a master lacks a lock")
		}
		return strings.Contains(s.Reason, `"lock"`)
	})
	do(t, m[2], "DEL", "lock")
	awaitOKToStop(t, c)
}

func TestDisputedKeysAreReportedAndNotAwaited(t *testing.T) {
	t.Parallel()
	c, _, m := openUnscrubbed(t)
	do(t, m[0], "SET", "lock", "a", "EX", "3600")
	do(t, m[1], "SET", "lock", "b", "EX", "3600")
	plantFreeze(t, m[2], "lock", frozenCopy("marker", codec.PlaceholderTag.String())...)
	if stop := awaitOKToStop(t, c); stop.Disputed != 1 || fmt.Sprint(stop.Examples) != `["lock" in database 0]` {
		t.Errorf("got %+v, want the disputed key", stop)
	}
	seen, err := c.Survey(t.Context(), 0, KeyFilter{}, 10, grants.Hash)
	if err != nil || len(seen.Locks) != 1 || !seen.Locks[0].Disputed || seen.Locks[0].Agreed != Undecided {
		t.Errorf("got the survey %+v, %v; want one disputed key", seen, err)
	}
	do(t, m[1], "DEL", "lock")
	awaitStop(t, c, "the dispute has ended", func(s health.Stop) bool { return s.OK && s.Disputed == 0 })
}

// Each restart replaces one more copy of a disputed key with a placeholder.
func TestADisputeDoesNotBlockARollingRestart(t *testing.T) {
	t.Parallel()
	c, _, m := openUnscrubbed(t)
	do(t, m[0], "SET", "lock", "a", "EX", "3600")
	do(t, m[1], "SET", "lock", "b", "EX", "3600")
	for _, master := range slices.Backward(m) {
		do(t, master, "FLUSHALL")
		if stop := awaitOKToStop(t, c); stop.Disputed != 1 {
			t.Fatalf("got %+v, want the disputed key", stop)
		}
	}
}

// The proxy's last check said yes each time, so only asking the masters can show the change.
func TestOKToStopAsksTheMasters(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*realredis.Server){
		"flushed":      func(s *realredis.Server) { s.Must("FLUSHALL") },
		"record lost":  func(s *realredis.Server) { s.Must("DEL redlock-proxy:{redlock}:record") },
		"unresponsive": func(s *realredis.Server) { s.Must("CLIENT PAUSE 3600000") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			servers := startServers(t, 3)
			c := openCluster(t, servers...)
			awaitOKToStop(t, c)
			change(servers[1])
			if stop := c.OKToStop(); stop.OK || stop.Reason == "" {
				t.Errorf("got %+v, want a no with a reason", stop)
			}
		})
	}
}

func TestOKToStopNeedsAMasterToSpare(t *testing.T) {
	t.Parallel()
	servers := startServers(t, 2)
	c := openCluster(t, servers...)
	awaitStop(t, c, "the size is the reason", func(s health.Stop) bool {
		if s.OK {
			t.Fatal("got OK with two masters")
		}
		return strings.Contains(s.Reason, "needs every master")
	})
	realredis.Await(t, "the master is marked ready all the same", func() bool {
		mark, _ := do(t, clientOf(t, servers[0]), "GET", readyKey).ToString()
		return mark == c.Report()[0].RunID
	})
}

func TestOKToStopIgnoresADatabaseThatTheMastersLack(t *testing.T) {
	t.Parallel()
	c := openCluster(t, startServers(t, 3, "--databases", "2")...)
	awaitVoters(t, c, "123", "")
	if _, err := c.DB(5); err != nil {
		t.Fatal(err)
	}
	awaitOKToStop(t, c)
}
