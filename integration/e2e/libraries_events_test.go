package e2e

import (
	"crypto/sha1"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"redlock-proxy/integration/internal/tier"
)

// No job is under way when the servers stop, because chance would decide which instance loses it.
// GroupMQ never recovers on the control, which has lost its scripts.
func TestWorkloadsSurviveABackendRestart(t *testing.T) {
	tier.Set(t, tier.Apps)
	compareWorkloads(t, func(c *eventComparison) {
		c.startProxies("--lock-keys")
		c.startWorkload()
		c.awaitJobs(c.control)
		c.restartRedis()
	})
}

func TestWorkloadsSurviveARollingRestart(t *testing.T) {
	tier.Set(t, tier.Apps)
	compareWorkloads(t, func(c *eventComparison) {
		c.startProxies("--lock-keys")
		c.startWorkload()
		c.underTraffic(c.restartProxies)
	})
}

// The steps are those of "From a single Redis" in docs/migration.md. No application restarts.
func TestWorkloadsSurviveAMigration(t *testing.T) {
	tier.Set(t, tier.Apps)
	compareWorkloads(t, func(c *eventComparison) {
		c.startWorkload()

		c.startProxies("--try-lock-keys")
		c.sendScripts()
		c.reconnect()
		c.expectCleanDryRun()
		c.moveLocks("DATA")
		c.underTraffic(c.restartProxies)
		c.moveLocks("MASTERS")

		c.moveLocks("DATA")
		c.pointAtRedis()
		c.reconnect()
	})
}

// restartRedis restarts the Redis of both instances, which keeps its data, and submits jobs meanwhile.
func (c *eventComparison) restartRedis() {
	sites, first := []*workloadSite{c.control, c.proxied}, c.lastJob()+1
	for _, s := range sites {
		if err := s.redis.Stop(); err != nil {
			c.t.Fatal(err)
		}
	}
	c.cuts++
	c.underTraffic(func() {
		c.submit(jobsPerStage)
		for _, s := range sites {
			if n := s.ledger.tally(first, c.lastJob()); n.done > 0 {
				c.t.Errorf("%d jobs were done without their Redis", n.done)
			}
			if err := s.redis.Start(); err != nil {
				c.t.Fatal(err)
			}
		}
	})
}

// restartProxies replaces one proxy after the other with one that has --lock-keys.
// That ends every connection once, so the control's connections are cut once too.
func (c *eventComparison) restartProxies() {
	for zone, old := range c.proxies {
		c.startProxy(zone, "--lock-keys")
		if clients, err := old.Metric("redlock_proxy_connections"); err != nil || clients == 0 {
			c.t.Fatalf("the old proxy has %v clients, want the workload's; error: %v", clients, err)
		}
		old.Signal(syscall.SIGTERM)
		if code, err := old.Wait(soon); err != nil || code != 0 {
			c.t.Fatalf("exit code %d, error %v, want 0", code, err)
		}
	}
	c.cutControl()
}

func (c *eventComparison) cutControl() {
	c.cuts++
	do(c.t, c.control.redis.Addr(), "CLIENT", "KILL", "TYPE", "pubsub")
	if killed := do(c.t, c.control.redis.Addr(), "CLIENT", "KILL", "TYPE", "normal"); killed == ":0" {
		c.t.Error("the control had no connection to cut")
	}
}

// reconnect moves the proxied instance to the targets of its addresses. The test cuts these
// connections itself, so it does that between two jobs.
func (c *eventComparison) reconnect() {
	c.awaitJobs(c.control, c.proxied)
	c.cutControl()
	for _, front := range c.fronts {
		front.Cut()
	}
	c.submit(jobsPerStage)
	c.awaitJobs(c.proxied)
	c.expectWork()
}

// sendScripts does what the manual asks for a client that does not send a script again after NOSCRIPT.
func (c *eventComparison) sendScripts() {
	files, err := filepath.Glob(c.workload.loadsOnce)
	if err != nil {
		c.t.Fatal(err)
	}
	for _, file := range files {
		c.loadScript(read(c.t, file))
	}
}

func (c *eventComparison) loadScript(text string) {
	if reply := do(c.t, c.proxies[0].Addr, "SCRIPT", "LOAD", text); strings.HasPrefix(reply, "-") {
		c.t.Fatalf("SCRIPT LOAD: %s", reply)
	}
}

func (c *eventComparison) expectCleanDryRun() {
	for _, p := range c.proxies {
		status := do(c.t, p.Addr, "REDLOCK", "STATUS")
		clean := strings.Contains(status, "would be refused: 0.") && strings.Contains(status, "cannot be carried: 0.")
		if !clean || strings.Contains(status, "incomplete") {
			c.t.Fatalf("want a complete dry run without objections:\n%s", status)
		}
	}
}

func (c *eventComparison) moveLocks(side string) {
	c.underTraffic(func() {
		// A pool can get NOSCRIPT from a new proxy, and send the text to the one that is draining.
		// The move then names rueidis's script, and the manual's remedy is to load it.
		reply := do(c.t, c.proxies[0].Addr, "REDLOCK", "MOVE", side)
		if strings.Contains(reply, fmt.Sprintf("%x", sha1.Sum([]byte(releaseScript)))) {
			c.t.Log(reply)
			c.loadScript(releaseScript)
		}
		moveUntil(c.t, c.proxies[0], side)
	})
	if onBackend := do(c.t, c.proxied.redis.Addr(), "EXISTS", heldLock) == ":1"; onBackend != (side == "DATA") {
		c.t.Fatalf("after REDLOCK MOVE %s, %s is on the backend: %t", side, heldLock, onBackend)
	}
}
