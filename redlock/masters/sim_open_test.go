package masters

import (
	"errors"
	"strings"
	"testing"

	"redlock-proxy/redlock"
)

// These scenes show open bugs that no check recognizes, so a search reports each recurrence.
// Each passes the outcome of the failing command to done.

// lateGrantMeetsFreeze has an acquire of two keys wait behind another write on slow disks. A register
// command freezes one key, so the grant cannot be renewed. A pipelined command follows, so it cannot be
// repeated. By then it has lost over a tenth of its TTL.
func lateGrantMeetsFreeze(s *sim, done func(redlock.Outcome)) {
	s.slow.disks = map[*simMaster]*simDisk{}
	for _, m := range s.masters[:2] {
		s.slow.disks[m] = &simDisk{least: slowestWrite, most: slowestWrite}
	}
	s.succeeds(0, 0, "the earlier write", lockSwap("other", "a"))
	acquire := s.acquire("a")
	acquire.Absent.TTL = patientTTL
	acquire.And = []redlock.Part{{Key: []byte("second"), Absent: acquire.Absent}}
	s.at(20, func() { s.proxies[0].run(acquire, done).Follow() })
	s.at(400, func() { s.proxies[1].keys.Do(scriptTask("STRLEN " + string(acquire.And[0].Key))) })
}

// restartBesideBareMajority grants a lock after the comparison's first read, while m0 has a leftover.
// The comparison awaits only the leftover's end, and proxy 1's short timeout has ended the completion by then.
// m1 restarts as soon as every master is marked ready, and the holder reads its lock.
func restartBesideBareMajority(s *sim, done func(redlock.Outcome)) {
	s.masters[0].plant("leftover")
	s.masters[0].tagLeftover(string(simKey))
	s.operate(func() {})
	comparing := func() bool {
		note, _, _ := s.masters[0].get(verifiedKey(simQuorum))
		return strings.Contains(string(note), noteComparing)
	}
	s.poll(millis(1), comparing, func() {
		s.succeeds(100, 1, "the acquire", s.acquireForLong("a"))
		s.at(600, func() { s.masters[0].del(string(simKey)) })
	})
	s.poll(millis(1), s.allMarkedReady, func() {
		restartsDurable(s.masters[1], nil)
		s.at(100, func() { s.proxies[1].run(readSwap([]byte("a")), done) })
	})
}

// Delete a scene, and its rows in redlock/README.md and docs/limits.md, once its bug is fixed.
func TestSimulatedOpenBugs(t *testing.T) {
	for name, tt := range map[string]struct {
		scene    func(*sim, func(redlock.Outcome))
		timeouts simTimeouts
		tooSlow  bool
	}{
		"a late grant meets a freeze":               {lateGrantMeetsFreeze, defaultTimeouts, true},
		"a readiness mark precedes a bare majority": {restartBesideBareMajority, simTimeouts{0, legacyTimeout}, false},
	} {
		t.Run(name, func(t *testing.T) {
			runSchedules(t, 2, func(seed uint64) *sim {
				var got *redlock.Outcome
				s := format4.run(seed, func(c *simConfig) {
					c.stage(func(s *sim) { s.at(100, func() { tt.scene(s, func(out redlock.Outcome) { got = &out }) }) })
					c.timeouts, c.length, c.unique, c.skip.scrub = tt.timeouts, millis(12_000), false, true
				})
				var failure *redlock.NoQuorumError
				switch {
				case got == nil:
					s.fault("the scene's command was not answered")
				case got.Err == nil:
					s.fault("got %+v, want NOQUORUM; delete the scene if the bug is fixed", *got)
				case !errors.As(got.Err, &failure) || (failure.TooSlow > 0) != tt.tooSlow:
					s.fault("the command failed for another reason: %v", got.Err)
				}
				return s
			})
		})
	}
}
