package masters

import (
	"testing"
	"time"
)

// This file checks that a late release spares later grants of its connection's lock, and serves a pool.

// notingGrant makes an acquire record its grant at its connection, as the server's journal does.
func notingGrant(key string, ttl int64, acquire simCommand) simCommand {
	return func(p *simProxy, caller simCaller, done func(bool, error)) {
		acquire(p, caller, func(granted bool, err error) {
			if c := caller.conn; granted && c != nil {
				c.grant = &simGrant{key, p.Now(), millis(int(ttl))}
			}
			done(granted, err)
		})
	}
}

// notingRelease makes a release end the grants that its proxy has recorded for the key.
func notingRelease(key string, release simCommand) simCommand {
	return func(p *simProxy, caller simCaller, done func(bool, error)) {
		release(p, caller, func(released bool, err error) {
			for _, c := range p.front.conns {
				if err == nil && c.grant != nil && c.grant.key == key {
					c.grant = nil
				}
			}
			done(released, err)
		})
	}
}

var stringForms = []lockForm{constantTokenForm, plainDeleteForm}

// expiringLocks returns a schedule whose locks expire while their releases wait in a fault. Their clients
// keep waiting, and rivals with the same token take the locks through the other proxy.
func expiringLocks(fault func(*proxyFault), skip skips) schedule {
	return func(seed uint64) *sim {
		f := newProxyFault(seed, 2, skip)
		f.length = f.between(3000, 7000)
		f.keepBusy(f.proxies[1])
		f.clientsOf(8, stringForms, func(c *movingClient) {
			expiry := f.begins + f.between(300, 2000)
			sent := expiry - f.between(100, 290)
			c.conn.send(acquireStringFor((expiry-f.now).Milliseconds(), c.key, "me"), func(bool, error) {
				c.AfterFunc(sent-c.now, func() { c.conn.send(c.form.release(c.key, "me"), func(bool, error) {}) })
			})
			c.AfterFunc(expiry-c.now, c.lockElsewhere)
			c.verify = c.wantHeld
		})
		return f.run(fault)
	}
}

// lockElsewhere has a rival poll for the lock through proxy 1.
func (c *movingClient) lockElsewhere() {
	c.form.acquire(c.key, "me")(c.proxies[1], simCaller{}, func(granted bool, _ error) {
		if c.holds = granted; granted {
			c.count.grants++
		} else {
			c.at(50, c.lockElsewhere)
		}
	})
}

func (c *movingClient) wantHeld() {
	c.form.acquire(c.key, "rival")(c.proxies[1], simCaller{}, func(granted bool, err error) {
		if granted || err != nil {
			c.fault("%s: a rival for a held lock got %v, %v", c.key, granted, err)
		}
	})
}

func TestSimulationOfLocksThatExpireInAnAbsence(t *testing.T) {
	for _, name := range []string{"pause", "machine pause", "host pause", "masters cut", "host cut"} {
		t.Run(name, func(t *testing.T) {
			runSchedules(t, max(*simSchedules/20, 5), expiringLocks(proxyFaults[name], skips{}))
		})
	}
}

func TestSimulationCatchesReleasesOfExpiredLocks(t *testing.T) {
	for name, seed := range map[string]uint64{"Redlock": 6, "register": 12} {
		t.Run(name, func(t *testing.T) {
			run := expiringLocks((*proxyFault).pause, skips{binding: true})
			wantViolation(t, run(seed), "a rival for a held lock got true")
		})
	}
}

// A pool has released a connection's lock through the other proxy, and has acquired it there again, before or
// during the pause. That connection then sends the release.
func TestSimulationOfPoolsInAPause(t *testing.T) {
	runSchedules(t, max(*simSchedules/20, 5), func(seed uint64) *sim {
		f := newProxyFault(seed, 2, skips{})
		f.length = f.between(1400, 4000)
		f.keepBusy(f.proxies[1])
		f.clientsOf(9, lockForms, func(c *movingClient) {
			crossing := f.begins + f.between(-500, f.length.Seconds()*1000+500)
			c.succeed(c.conn, c.form.acquire(c.key, "me"), func() {
				c.count.grants++
				c.AfterFunc(crossing-c.now, c.cross)
			})
			c.verify = c.wantFree
		})
		return f.run((*proxyFault).pause)
	})
}

// cross replaces the grant of the client's connection through proxy 1, and then releases it on that connection.
func (c *movingClient) cross() {
	other, release := c.proxies[1].front.dial(), c.form.release(c.key, "me")
	c.succeed(other, release, func() {
		c.succeed(other, c.form.acquire(c.key, "me"), func() { c.succeed(c.conn, release, func() {}) })
	})
}

// succeed sends a command that must take effect, and waits for its reply.
func (c *movingClient) succeed(conn *simConn, command simCommand, then func()) {
	conn.send(command, func(ok bool, err error) {
		if !ok {
			c.fault("%s: a command failed: %v", c.key, err)
			return
		}
		then()
	})
}

// The host of proxy 0 is cut off for longer than its client waits for a release. That release arrives as the
// cut ends, before the proxy has reconnected, and the close follows just within the wait for it.
func TestSimulatedRetransmittedRelease(t *testing.T) {
	f := newProxyFault(6, 2, skips{})
	f.length = 4 * time.Second
	f.clientsOf(1, []lockForm{hashForm}, func(c *movingClient) { c.relockAt(f.begins + time.Millisecond) })
	f.keepBusy(f.proxies[1])
	s := f.run(func(f *proxyFault) {
		f.cutMasters()
		front := f.proxies[0].front
		front.blocked, front.closeDelay = f.now+f.length, 249*time.Millisecond
	})
	if len(s.faults) > 0 || len(s.count.failures) > 0 {
		t.Errorf("got the violations %q and the expected failures %v, want none", s.faults, s.count.failures)
	}
}
