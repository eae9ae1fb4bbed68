package masters

import (
	"strings"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
)

// This file has the scenes of rounds and their retries. See "Counting votes" in redlock/README.md.

// releaseInStall takes a lock through proxy 0, and releases it while two masters stall.
func releaseInStall(proxy int, widen func(*episode, redlock.Swap) redlock.Swap, release redlock.Swap) func(*episode) {
	return func(e *episode) {
		release := release
		release.Key = []byte(e.key)
		e.on(0).mustApply(0, widen(e, lockSwap(e.key, "1")))
		e.at(20, func() {
			e.stallMasters(e.between(60, 900), 0, 1)
			e.on(proxy).mustApply(0, widen(e, release))
		})
		e.verify = func() { e.want("") }
	}
}

func deleteInRegisterInStall(e *episode) {
	e.script([]string{"HSET " + e.key + " holder 1"}, func([]keyspace.Reply, bool) {
		e.stallMasters(e.between(110, 200), 0, 1)
		e.script([]string{"DEL " + e.key}, func(r []keyspace.Reply, ok bool) {
			if !ok || r[0].Int != 1 {
				e.fault("DEL answered %v, ok %v", r, ok)
			}
		})
	})
}

// registerStringInStall releases a string that the register granted, while two masters stall.
// Only its holder's release may answer 1 and delete it. The granting proxy would skip Redlock.
func registerStringInStall(release redlock.Swap, holder string) func(*episode) {
	return func(e *episode) {
		release := release
		release.Key = []byte(e.key)
		e.on(1).script([]string{"SET " + e.key + " " + holder + " PX 30000"}, func([]keyspace.Reply, bool) {})
		e.at(20, func() {
			e.stallMasters(e.between(60, 200), 0, 1)
			e.on(0).swap("release", release, func(out redlock.Outcome, _ bool) {
				if out.Applied != (holder == "1") {
					e.fault("the release of a lock held by %s answered %+v", holder, out)
				}
			})
		})
		e.verify = func() { e.want(strings.TrimPrefix(holder, "1")) }
	}
}

// retryMeetsNextHolder cuts a proxy off during its release, until the lock has expired and
// another client holds it with the same token.
func retryMeetsNextHolder(e *episode) {
	short := lockSwap(e.key, "1")
	short.Absent.TTL = 200
	e.on(0).mustApply(0, short)
	e.at(20, func() {
		e.isolate(1, max(400, e.lateMs()))
		e.on(1).swap("release", unlockSwap(e.key, "1"), func(redlock.Outcome, bool) {})
	})
	e.at(300, func() { e.on(0).mustApply(0, lockSwap(e.key, "1")) })
	e.verify = func() { e.want("1") }
}

// retryAfterMachinePause pauses the releasing proxy's machine between two tries. The client gives
// up, and renews its lock through another proxy.
func retryAfterMachinePause(e *episode) {
	e.on(0).mustApply(0, lockSwap(e.key, "1"))
	e.at(20, func() {
		e.isolate(0, e.timeoutMs()+40)
		e.swap("release", unlockSwap(e.key, "1"), func(redlock.Outcome, bool) {})
	})
	e.at(e.timeoutMs()+50, func() { e.proxies[0].stop(millis(500)) })
	e.at(e.timeoutMs()+250, func() { e.on(1).mustApply(0, extendSwap(e.key, "1")) })
	e.verify = func() { e.want("1") }
}

// commandsAtProxyStart sends commands to a proxy while its connections are being opened.
func commandsAtProxyStart(e *episode) {
	e.on(0).mustApply(0, lockSwap(e.key, "1"))
	e.at(20, func() {
		e.proxies[1].die()
		for _, l := range e.startProxy(1).links {
			e.AfterFunc(e.between(1, 10), l.connect)
		}
		e.at(1, func() {
			e.on(1).mustApply(0, unlockSwap(e.key, "1"))
			e.mustApply(0, lockSwap(e.key+"b", "1"))
		})
	})
}

// releaseWithoutMajority must fail at once.
func releaseWithoutMajority(e *episode) {
	e.healthyFrom = 2 * time.Second
	e.on(0).mustApply(0, lockSwap(e.key, "1"))
	e.at(20, func() { e.masters[0].vanish(); e.masters[1].vanish() })
	e.at(500, func() {
		sent := e.now
		e.swap("release", unlockSwap(e.key, "1"), func(_ redlock.Outcome, ok bool) {
			if took := e.now - sent; ok || took > 5*time.Millisecond {
				e.fault("the release took %v, ok %v", took, ok)
			}
		})
	})
}

func TestSimulatedReleasesInStalls(t *testing.T) {
	single := func(_ *episode, s redlock.Swap) redlock.Swap { return s }
	release := unlockSwap("", "1")
	del := redlock.Swap{Other: redlock.Leaf{Effect: redlock.Delete}, Wrong: redlock.Leaf{Effect: redlock.Delete}}
	unique := func(e *episode) { e.useUniqueTokens(true); releaseInStall(1, single, release)(e) }
	uniqueInRegister := func(e *episode) { e.useUniqueTokens(true); registerStringInStall(release, "1")(e) }
	for name, tt := range map[string]struct {
		scene func(*episode)
		off   rules.Off
	}{
		"granting proxy":   {releaseInStall(0, single, release), rules.Off{Retried: true}},
		"another proxy":    {releaseInStall(1, single, release), rules.Off{Retried: true}},
		"unique token":     {unique, rules.Off{Retried: true}},
		"two keys":         {releaseInStall(1, (*episode).onPair, release), rules.Off{Retried: true}},
		"DEL":              {releaseInStall(0, single, del), rules.Off{Retried: true}},
		"register":         {deleteInRegisterInStall, rules.Off{Retried: true}},
		"register string":  {registerStringInStall(release, "1"), rules.Off{Retried: true}},
		"register, unique": {uniqueInRegister, rules.Off{Retried: true}},
		"register, DEL":    {registerStringInStall(del, "1"), rules.Off{Retried: true}},
		"register, rival":  {scene: registerStringInStall(release, "2")},
		"next holder":      {retryMeetsNextHolder, rules.Off{Named: true}},
		"machine pause":    {retryAfterMachinePause, rules.Off{Paused: true}},
		"proxy start":      {scene: commandsAtProxyStart},
		"majority is down": {scene: releaseWithoutMajority},
	} {
		t.Run(name, func(t *testing.T) {
			checkSeeds(t, 8, keyspaceScene(tt.scene))
			run := shortTimeouts.scene(tt.scene) // the default outlasts these stalls without a retry
			checkSeeds(t, 16, run)
			if tt.off != (rules.Off{}) && len(run(1, tt.off).faults) == 0 {
				t.Errorf("the scene also passes with %+v", tt.off)
			}
		})
	}
}

// releaseDuringReconnect releases a unique token while master 1 is disconnected, and before the
// acquire has reached master 0. Master 1 is back before the release is decided, which
// leaves no time to repeat it before the reply.
func releaseDuringReconnect(e *episode) {
	e.useUniqueTokens(true)
	e.block(0, 0, 100)
	e.on(0).mustApply(0, lockSwap(e.key, "1"))
	e.at(10, func() {
		links := e.proxies[2].links
		links[1].fail()
		links[0].back = e.now + e.timeout() - e.cfg.times().Resend()
		e.on(2).mustApply(0, unlockSwap(e.key, "1"))
	})
	e.verify = func() { e.checkFree(e.key) }
}

func TestReleaseReachesAMasterThatHasReconnected(t *testing.T) {
	run := keyspaceScene(releaseDuringReconnect)
	checkSeeds(t, 4, run)
	firstViolation(t, func(seed uint64) *sim { return run(seed, rules.Off{Overtaken: true}) })
}

// acquireBehindStaleDenial has an acquire of a free lock wait for one that saw it held.
func acquireBehindStaleDenial(s *sim) {
	s.try(50, 1, s.acquire("a"))
	s.at(100, func() {
		for _, l := range s.proxies[0].links {
			l.back = s.now + millis(10)
		}
		s.try(0, 0, s.acquire("b"))
		s.try(2, 1, s.release("a"))
		s.ask(millis(6), 0, s.acquire("c"), func(out *redlock.Outcome) {
			if out.Err == nil && !out.Applied {
				s.fault("a free lock was reported as held")
			}
		})
	})
}
