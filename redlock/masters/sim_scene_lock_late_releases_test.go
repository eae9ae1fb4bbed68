package masters

import (
	"testing"
	"time"

	"redlock-proxy/redlock/internal/rules"
)

// This file has the scenes of Redlock releases that are late, although their connections stay open.
// In each, one client's lock is granted again while its release waits, and the others' releases must succeed.

// newLateRelease returns a schedule with two proxies, of which proxy 0 has a fault of some length.
func newLateRelease(seed uint64, length time.Duration, cfg simConfig) *proxyFault {
	cfg.masters, cfg.proxies, cfg.calm, cfg.skip.scrub = 3, 2, true, true
	f := &proxyFault{keyspaceSim: newKeyspaceSim(seed, cfg), length: length}
	f.begins = f.now + 2*time.Second
	f.keepBusy(f.proxies[1])
	return f
}

func ignoreReply(bool, error) {}

// deleteWithDelayedRead sends a plain DEL whose read reaches the masters only after a pause of its proxy.
// The lock expires in that pause, and a rival gets it with the same TTL.
func deleteWithDelayedRead(seed uint64, cfg simConfig) *sim {
	const ttl = 4000
	f := newLateRelease(seed, millis(3300), cfg)
	sent := f.begins + hostPauseLag/2 - f.now
	f.clientsOf(1, []lockForm{plainDeleteForm}, func(c *movingClient) {
		c.succeed(c.conn, acquireStringFor(ttl, c.key, "me"), func() {})
		c.AfterFunc(sent, func() { c.conn.send(deleteString(c.key, ""), ignoreReply) })
		c.at(ttl+500, func() { c.succeed(c.proxies[1].front.dial(), acquireStringFor(ttl, c.key, "next"), func() {}) })
		c.at(2*ttl, c.wantHeld)
		c.verify = func() {}
	})
	f.clientsOf(1, []lockForm{plainDeleteForm}, func(c *movingClient) {
		c.succeed(c.conn, acquireString(c.key, "me"), func() {})
		c.AfterFunc(sent, func() { c.succeed(c.conn, deleteString(c.key, ""), func() {}) })
		c.verify = c.wantFree
	})
	return f.run((*proxyFault).pauseHost)
}

// releaseWithDelayedRound is the same for a constant token. With a long op timeout, the masters still
// execute the release's first round after the pause.
func releaseWithDelayedRound(seed uint64, cfg simConfig) *sim {
	cfg.timeouts = simTimeouts{5 * time.Second}
	f := newLateRelease(seed, 4*time.Second, cfg)
	f.delayedReleases(hostPauseLag/2, func(c *movingClient) (*simConn, simCommand) {
		return c.conn, c.form.release(c.key, "me")
	})
	return f.run((*proxyFault).pauseHost)
}

// deleteWithDelayedReply is a harmless case. The read is timely, and only its reply waits through
// the pause. A pool has replaced the connection's grant through the other proxy, before the DEL.
func deleteWithDelayedReply(seed uint64) *sim {
	f := newLateRelease(seed, millis(3300), simConfig{})
	f.clientsOf(1, []lockForm{plainDeleteForm}, func(c *movingClient) {
		c.succeed(c.conn, acquireString(c.key, "me"), func() {})
		c.AfterFunc(f.begins-c.now-millis(200), c.relockElsewhere)
		c.AfterFunc(f.begins-c.now, func() { c.succeed(c.conn, deleteString(c.key, ""), func() {}) })
		c.verify = c.wantFree
	})
	return f.run(func(f *proxyFault) {
		f.delayAnswers(0, 10, 0, 1, 2)
		f.at(5, f.pause)
	})
}

// relockElsewhere releases the client's lock through proxy 1, and acquires it there with the same token.
func (c *movingClient) relockElsewhere() {
	other := c.proxies[1].front.dial()
	c.succeed(other, c.form.release(c.key, "me"), func() { c.succeed(other, c.form.acquire(c.key, "me"), func() {}) })
}

// delayedReleases starts clients that send their releases some time into the fault. For each form, one of them
// gives up and locks again through proxy 1, and another one waits. release returns a client's connection and command.
func (f *proxyFault) delayedReleases(into time.Duration, release func(*movingClient) (*simConn, simCommand)) {
	sent := f.begins + into - f.now
	f.clientsOf(len(stringForms), stringForms, func(c *movingClient) {
		conn, command := release(c)
		c.succeed(c.conn, c.form.acquire(c.key, "me"), func() {})
		c.AfterFunc(sent, func() { conn.send(command, ignoreReply) })
		c.AfterFunc(sent+millis(2500), c.relockElsewhere)
		c.verify = c.wantHeld
	})
	f.clientsOf(len(stringForms), stringForms, func(c *movingClient) {
		conn, command := release(c)
		c.succeed(c.conn, c.form.acquire(c.key, "me"), func() {})
		c.AfterFunc(sent, func() { c.succeed(conn, command, func() {}) })
		c.verify = c.wantFree
	})
}

// pooledReleaseInAPause sends each release on another connection than the one that has acquired the lock.
func pooledReleaseInAPause(seed uint64, cfg simConfig) *sim {
	f := newLateRelease(seed, 4*time.Second, cfg)
	f.delayedReleases(millis(400), func(c *movingClient) (*simConn, simCommand) {
		return c.proxies[0].front.dial(), c.form.release(c.key, "me")
	})
	return f.run((*proxyFault).pause)
}

// queuedFor holds a command up in a running proxy, as the commands before it do.
func queuedFor(wait time.Duration, command simCommand) simCommand {
	return func(p *simProxy, caller simCaller, done func(bool, error)) {
		p.AfterFunc(wait, func() { command(p, caller, done) })
	}
}

// queuedRelease has each release wait in a proxy that is never absent.
func queuedRelease(seed uint64, cfg simConfig) *sim {
	f := newLateRelease(seed, 4*time.Second, cfg)
	f.delayedReleases(millis(400), func(c *movingClient) (*simConn, simCommand) {
		return c.conn, queuedFor(f.length, c.form.release(c.key, "me"))
	})
	return f.run(func(*proxyFault) {})
}

// queuedReleaseOfASpreadPool releases a lock that the other proxy has granted, and keeps extending while the
// release waits. Proxy 0 still knows the pool's previous lock, which another connection has acquired.
func queuedReleaseOfASpreadPool(seed uint64) *sim {
	f := newLateRelease(seed, 4*time.Second, simConfig{})
	f.clientsOf(len(stringForms), stringForms, func(c *movingClient) {
		extend := extendSwap(c.key, "me")
		extend.Mine.TTL = movingTTL
		c.succeed(c.proxies[0].front.dial(), c.form.acquire(c.key, "me"), c.relockElsewhere)
		c.at(1000, func() { c.succeed(c.conn, queuedFor(f.length, c.form.release(c.key, "me")), func() {}) })
		c.at(4000, func() { c.succeed(c.proxies[1].front.dial(), swapCommand(extend), func() {}) })
		c.verify = c.wantFree
	})
	return f.run(func(*proxyFault) {})
}

func TestSimulatedLateReleasesSpareTheNextLock(t *testing.T) {
	for name, tt := range map[string]struct {
		scene   func(uint64, simConfig) *sim
		without simConfig
	}{
		"a delayed read":        {deleteWithDelayedRead, simConfig{off: rules.Off{Redated: true}}},
		"a delayed first round": {releaseWithDelayedRound, simConfig{off: rules.Off{Redated: true}}},
		"another connection":    {pooledReleaseInAPause, simConfig{skip: skips{pools: true}}},
		"a running proxy":       {queuedRelease, simConfig{off: rules.Off{Queued: true}}},
	} {
		t.Run(name, func(t *testing.T) {
			wantViolation(t, tt.scene(1, tt.without), "a rival for a held lock got true")
			runSchedules(t, 3, func(seed uint64) *sim { return tt.scene(seed, simConfig{}) })
		})
	}
}

func TestSimulatedLateReleasesOfAPoolSucceed(t *testing.T) {
	for name, scene := range map[string]schedule{
		"a delayed reply": deleteWithDelayedReply,
		"a running proxy": queuedReleaseOfASpreadPool,
	} {
		t.Run(name, func(t *testing.T) { runSchedules(t, 3, scene) })
	}
}
