package masters

import (
	"testing"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/masters/internal/codec"
)

// This file has the scenes of locks that share a token. See "Grant IDs" in redlock/README.md.

// sharing configures three proxies whose clients share tokens.
func sharing(tokens tokenKind) func(*simConfig) {
	return func(c *simConfig) { c.tokens, c.proxies, c.clients = tokens, 3, c.clients+1 }
}

// TestSimulationOfSharedTokens checks that a lock has one holder even when clients on
// different proxies send the same token.
func TestSimulationOfSharedTokens(t *testing.T) {
	for name, tokens := range map[string]tokenKind{"short": constantToken, "long": longConstant, "process": processTokens} {
		t.Run(name, func(t *testing.T) {
			n := *simSchedules / 10
			if c := simulate(t, n, sharing(tokens)); *simSeed == 0 && !t.Failed() && c.grants < 5*n {
				t.Errorf("only %d grants in %d schedules", c.grants, n)
			}
		})
	}
}

func TestSimulationOfSharedTokensCatches(t *testing.T) {
	catches(t, map[string]func(*simConfig){
		"no grant IDs":                 func(c *simConfig) { c.stage(slowRelease); c.tokens, c.skip.ids, c.unique = constantToken, true, true },
		"release without a target":     func(c *simConfig) { c.stage(slowRelease); c.tokens, c.off.Target = constantToken, true },
		"target chosen from one reply": func(c *simConfig) { c.stage(releaseBesideOlderGrant); c.tokens, c.off.Candidate = constantToken, true },
	})
}

// pauseDuringRelease pauses a proxy while the register has a release. The lock expires, and is
// granted again with the same token. The other proxy has frozen the key, so the release meets the
// freeze in Redlock.
func pauseDuringRelease(s *sim) {
	first, second := newEpisode(s).on(0), newEpisode(s).on(1)
	limit := s.cfg.times().RegisterOp()
	s.cfg.length = limit
	short := lockSwap(first.key, "1")
	short.Absent.TTL = 200
	first.mustApply(0, short)
	s.at(20, func() { second.script([]string{"STRLEN " + first.key}, func([]keyspace.Reply, bool) {}) })
	s.at(100, func() {
		first.swap("release", unlockSwap(first.key, "1"), func(redlock.Outcome, bool) {})
		s.AfterFunc(s.between(0.5, 1), func() { s.proxies[0].stop(limit + millis(150)) })
	})
	s.AfterFunc(limit+millis(150), func() {
		second.swap("acquire", lockSwap(second.key, "1"), func(redlock.Outcome, bool) {})
		s.at(500, func() { second.want("1") })
	})
}

func TestReleaseDoesNotRunAfterAProxyPause(t *testing.T) {
	catches(t, map[string]func(*simConfig){"pause not counted": func(c *simConfig) {
		c.stage(pauseDuringRelease)
		c.tokens, c.off.Paused = constantToken, true
	}})
}

// In these scenes messages are late, and no master loses data.

// releaseMeetsNextHolder has a release reach m1 after the next holder has taken m0 and m1.
func releaseMeetsNextHolder(release redlock.Swap, delay int, nextToken string) func(*sim) {
	return func(s *sim) {
		s.try(50, 0, s.acquire("a"))
		s.at(100, func() {
			s.masters[1].miss()
			s.block(0, 1, delay)
			s.block(1, 2, never)
			s.try(0, 0, s.onLock(release))
			s.try(delay-10, 1, s.acquire(nextToken), func() { s.rival(20, 0); s.rival(200, 0) })
		})
	}
}

func slowRelease(s *sim) { releaseMeetsNextHolder(unlockSwap("", "a"), 30, "a")(s) }
func releaseAfterDeadline(s *sim) {
	releaseMeetsNextHolder(unlockSwap("", "a"), 100+s.roundsMs(2), "a")(s)
}

func slowDel(s *sim) {
	del := redlock.Leaf{Effect: redlock.Delete}
	releaseMeetsNextHolder(redlock.Swap{Other: del, Wrong: del}, 30, "b")(s)
}

// releaseBesideOlderGrant has a release hear m0 first, which holds another grant of its token.
func releaseBesideOlderGrant(s *sim) {
	s.masters[0].plant("a")
	s.masters[0].setTag(string(simKey), codec.Tag{ID: 1 << 20})
	s.try(0, 0, s.acquire("a"))
	s.at(10, func() {
		s.block(1, 1, 5)
		s.block(1, 2, 5)
		s.ask(0, 1, s.release("a"), func(out *redlock.Outcome) {
			if !out.Applied || s.copiesOf(simKey, "a") > 1 {
				s.fault("the holder's release left its lock: %+v", out)
			}
		})
	})
}
