package masters

import (
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/register"
)

// In these scenes a late grant can be neither renewed, because its key is frozen, nor repeated, because
// a pipelined command has followed it. It has lost over a tenth of its TTL, so the register must extend it.

const (
	frozenGrantTTL   = 2000
	frozenGrantPause = 800 // after which proxy 0 counts the votes
)

func (e *episode) acquireLateAndFollowed() *lateAcquire {
	a := e.acquireLate(frozenGrantTTL, frozenGrantPause)
	e.at(11, a.Follow)
	e.healthyFrom = millis(2 * frozenGrantTTL)
	return a
}

func (e *episode) acquireLateAndAdopted() *lateAcquire {
	e.scriptAt(50, "STRLEN "+e.key)
	return e.acquireLateAndFollowed()
}

func (e *episode) wantAt(ms int, value string) { e.at(ms, func() { e.want(value) }) }

// adoptedGrantIsExtended must last for its TTL from the reply, and not much longer.
func adoptedGrantIsExtended(e *episode) {
	e.wantOutcome(e.acquireLateAndAdopted(), true, "")
	e.wantAt(frozenGrantPause+frozenGrantTTL-5, "a")
}

func adoptedGrantWasReleased(e *episode) {
	e.wantOutcome(e.acquireLateAndAdopted(), true, "")
	e.mustApply(100, unlockSwap(e.key, "a"))
	e.wantAt(frozenGrantPause+100, "")
}

// grantWasReleasedBeforeFreeze leaves the register no evidence of the grant.
func grantWasReleasedBeforeFreeze(e *episode) {
	e.wantOutcome(e.acquireLateAndFollowed(), false, "")
	e.mustApply(50, unlockSwap(e.key, "a"))
	e.scriptAt(100, "INCR "+e.key)
	e.scriptAt(150, "DEL "+e.key)
	e.wantAt(frozenGrantPause+100, "")
}

// adoptedGrantHasASuccessor must not extend the next lock, although that has the same token.
func adoptedGrantHasASuccessor(e *episode) {
	next := lockSwap(e.key, "a")
	next.Absent.TTL = frozenGrantTTL
	e.wantOutcome(e.acquireLateAndAdopted(), true, "")
	e.mustApply(100, unlockSwap(e.key, "a"))
	e.mustApply(150, next)
	e.wantAt(frozenGrantTTL+500, "")
}

func adoptedGrantWasShortened(e *episode) {
	e.wantOutcome(e.acquireLateAndAdopted(), true, "")
	e.extendAt(100, 1000)
	e.wantAt(1300, "")
}

func adoptedGrantWasExtended(e *episode) {
	e.wantOutcome(e.acquireLateAndAdopted(), true, "a")
	e.extendAt(100, 30_000)
}

// adoptedGrantExpires holds the handover back until some milliseconds after the grant's TTL.
func adoptedGrantExpires(ms int) func(*episode) {
	return func(e *episode) {
		e.wantOutcome(e.acquireLateAndAdopted(), false, "")
		until := e.now + millis(10+frozenGrantTTL+ms)
		wait := func([]byte, time.Duration) (r register.Result) {
			if e.now < until {
				r.Awaits = func(resume func()) { e.AfterFunc(until-e.now, resume) }
			}
			return r
		}
		e.at(100, func() {
			e.proxies[0].register.Do(&register.Op{Group: []byte(e.key), ReadOnly: true, Run: wait, Done: func(register.Result, error) {}})
		})
		e.wantAt(frozenGrantTTL+700, "")
	}
}

func TestSimulatedLateGrantOfAFrozenKey(t *testing.T) {
	for name, tt := range map[string]struct {
		scene func(*episode)
		off   rules.Off
	}{
		"adopted":                    {scene: adoptedGrantIsExtended},
		"extended":                   {scene: adoptedGrantWasExtended},
		"shortened":                  {adoptedGrantWasShortened, rules.Off{Floor: true}},
		"released":                   {adoptedGrantWasReleased, rules.Off{OnlyExtend: true}},
		"released before the freeze": {grantWasReleasedBeforeFreeze, rules.Off{OnlyExtend: true}},
		"granted again":              {scene: adoptedGrantHasASuccessor},
		"expired":                    {adoptedGrantExpires(400), rules.Off{OnlyExtend: true}},
		"in its grace":               {adoptedGrantExpires(25), rules.Off{OnlyExtend: true}},
	} {
		t.Run(name, func(t *testing.T) {
			run := func(seed uint64, off rules.Off) *sim {
				s := newKeyspaceSim(seed, simConfig{masters: 3, calm: true, off: off, length: millis(2 * frozenGrantTTL), skip: skips{scrub: true}})
				s.begin(tt.scene)
				return s.finish(s.healthyFrom)
			}
			if checkSeeds(t, 4, run); tt.off != (rules.Off{}) {
				firstViolation(t, func(seed uint64) *sim { return run(seed, tt.off) })
			}
		})
	}
}

// An acquire of two keys waits behind another write on slow disks, while a register command freezes one of them.
func TestSimulatedLateGrantOnSlowMasters(t *testing.T) {
	runSchedules(t, 2, func(seed uint64) *sim {
		var got redlock.Outcome
		s := runSeed(seed, func(c *simConfig) {
			c.stage(func(s *sim) { s.at(100, func() { lateGrantMeetsFreeze(s, func(out redlock.Outcome) { got = out }) }) })
			c.timeouts, c.length, c.unique, c.skip.scrub = defaultTimeouts, millis(12_000), false, true
		})
		if !got.Applied {
			s.fault("got %+v, want a grant", got)
		}
		return s
	})
}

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
