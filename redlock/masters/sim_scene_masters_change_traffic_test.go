package masters

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
)

// This file has the scenes of commands that are in flight during a membership change.

// racesAtRemoval replaces one of three masters, and starts races just as the joiner gets its vote
// and the old master leaves.
func racesAtRemoval(seed uint64, off rules.Off) *sim {
	return oneFaultSchedule(func(f *oneFault) {
		singleFaults["replace"](f)
		f.poll(time.Millisecond, func() bool { return f.proxy.links[f.cfg.masters].Down() == "" }, func() {
			for range 24 {
				f.AfterFunc(f.between(0, 12), func() { f.begin(pipelinedRace) })
			}
		})
	}, raceWorkload)(4*seed, off)
}

func TestSimulationOfRacesAtARemoval(t *testing.T) { checkSeeds(t, *simKeyspace, racesAtRemoval) }

func TestSimulatedTieAfterAJoin(t *testing.T) {
	run := oneFaultSchedule(singleFaults["add"], pairWorkload)
	seed := firstViolation(t, func(seed uint64) *sim { return run(seed, rules.Off{Tied: true}) })
	report(t, seed, run(seed, rules.Off{}))
}

// A request for a fencing token is always in flight at each proxy while the masters change.
func TestSimulatedFencingOutlastsAChange(t *testing.T) {
	for name, tt := range map[string]struct {
		masters int
		change  SetChange
	}{
		"replace": {3, replaceThird},
		"add":     {3, SetChange{Add: "m3"}},
		"remove":  {4, SetChange{Remove: "m3"}},
	} {
		t.Run(name, func(t *testing.T) {
			checkSeeds(t, *simKeyspace, func(seed uint64, off rules.Off) *sim {
				s := newKeyspaceSim(seed, simConfig{masters: tt.masters, proxies: 2, changes: true, calm: true, off: off})
				s.cfg.length = s.now + 4500*time.Millisecond
				s.begin(keepFencing)
				s.at(2000, func() { s.command(0, tt.change) })
				defer s.tasks.stop()
				s.verifyAt(s.cfg.length + s.cfg.times().Command())
				return s.sim
			})
		})
	}
}

// keepFencing asks for the token of a held lock again as soon as it has the answer.
func keepFencing(e *episode) {
	for slot, p := range e.proxies {
		key, last := fmt.Sprint("lock", slot), int64(1)
		var ask func()
		ask = func() {
			p.fence([]byte(key), []byte("a"), func(number int64, err error) {
				if err != nil || number < last {
					e.fault("the fencing token of %s is %d after %d, with the error %v", key, number, last, err)
				} else if last = number; e.now < e.cfg.length {
					e.AfterFunc(0, ask)
				}
			})
		}
		e.on(0).mustApply(0, lockSwap(key, "a"))
		e.at(1900, ask)
	}
}

// In the following scenes, the master that leaves or joins hangs during a membership change.

// hangScene is such a schedule on nearby masters. The change begins after two seconds.
type hangScene struct {
	masters   int
	change    SetChange
	hang, die []int
	within    float64 // milliseconds from the first new record to the fault
}

var (
	replaceThird = SetChange{Remove: "m2", Add: "m3"}
	leaverHangs  = hangScene{3, replaceThird, []int{2}, nil, 900}
)

// run treats every error as a violation.
func (h hangScene) run(seed uint64, off rules.Off) *sim {
	s := newKeyspaceSim(seed, simConfig{masters: h.masters, proxies: 2, changes: true, calm: true, off: off})
	s.cfg.length = s.now + 7*time.Second
	s.begin(keepUsingLocks)
	s.at(2000, func() {
		record := string(s.masters[0].record())
		s.command(0, h.change)
		s.once(func() bool { return string(s.masters[0].record()) != record }, func() {
			s.AfterFunc(s.between(0, h.within), func() {
				s.stallMasters(millis(never), h.hang...)
				for _, i := range h.die {
					s.masters[i].vanish()
				}
			})
		})
	})
	defer s.tasks.stop()
	s.verifyAt(s.cfg.length + s.cfg.times().Command())
	return s.sim
}

// keepUsingLocks renews and reads a lock of each kind through each proxy.
func keepUsingLocks(e *episode) {
	for slot := range e.proxies {
		key := fmt.Sprint("lock", slot)
		renewal := extendSwap(key, "a")
		renewal.Absent = lockSwap(key, "a").Absent
		e.on(0).mustApply(0, lockSwap(key, "a"))
		e.keepSending(slot, "extend", extendSwap(key, "a"), redlock.CaseMine)
		e.keepSending(slot, "renew", renewal, redlock.CaseMine)
		e.keepSending(slot, "GET", readSwapOf(key, "a"), redlock.CaseMine)
		e.keepSending(slot, "acquire", lockSwap(key, "rival"), redlock.CaseOther)
		e.repeat(func(next func()) {
			e.on(slot).script([]string{"HSET hash" + key + " a 1", "PEXPIRE hash" + key + " 30000"}, func([]keyspace.Reply, bool) { next() })
		})
	}
}

func readSwapOf(key, token string) redlock.Swap {
	return redlock.Swap{Key: []byte(key), Token: []byte(token), HasToken: true}
}

// repeat runs a step with pauses until the schedule ends.
func (e *episode) repeat(step func(next func())) {
	if e.now < e.cfg.length {
		e.AfterFunc(e.between(20, 300), func() { step(func() { e.repeat(step) }) })
	}
}

func (e *episode) keepSending(slot int, what string, swap redlock.Swap, want redlock.Case) {
	e.repeat(func(next func()) {
		e.on(slot).swap(what, swap, func(out redlock.Outcome, ok bool) {
			if ok && out.Case != want {
				e.fault("%s of %s: got %+v, want case %v", what, swap.Key, out, want)
			}
			next()
		})
	})
}

func TestSimulatedHangDuringAChange(t *testing.T) {
	for name, scene := range map[string]hangScene{
		"replace, leaver":         leaverHangs,
		"replace, leaver at once": {3, replaceThird, []int{2}, nil, 0},
		"replace, joiner":         {3, replaceThird, []int{3}, nil, 2000},
		"replace, joiner at once": {3, replaceThird, []int{3}, nil, 0},
		"replace, both":           {3, replaceThird, []int{2, 3}, nil, 2000},
		"replace, both at once":   {3, replaceThird, []int{2, 3}, nil, 0},
		"replace, leaver dies":    {3, replaceThird, []int{3}, []int{2}, 900},
		"replace, of five":        {5, SetChange{Remove: "m4", Add: "m5"}, []int{4, 5}, nil, 0},
		"add":                     {3, SetChange{Add: "m3"}, []int{3}, nil, 2000},
		"add, of four":            {4, SetChange{Add: "m4"}, []int{4}, nil, 0},
		"add, at once":            {3, SetChange{Add: "m3"}, []int{3}, nil, 0},
		"remove, of four":         {4, SetChange{Remove: "m3"}, []int{3}, nil, 0},
		"remove, of five":         {5, SetChange{Remove: "m4"}, []int{4}, nil, 3000},
	} {
		t.Run(name, func(t *testing.T) { checkSeeds(t, *simKeyspace, scene.run) })
	}
}

// inFlightAtRemoval holds a lock with the token "a", and begins a replacement. The leaver then hangs
// for proxy 1, where a command waits for its round to end. Proxy 0 removes the leaver at once.
func inFlightAtRemoval(before, during func(*episode)) keyspaceSchedule {
	return func(seed uint64, off rules.Off) *sim {
		s := newKeyspaceSim(seed, simConfig{masters: 3, proxies: 2, changes: true, calm: true, off: off})
		s.cfg.length = s.now + 7*time.Second
		s.begin(func(e *episode) {
			e.on(int(seed%2)).mustApply(0, lockSwap(e.key, "a"))
			e.at(2000, func() { e.command(0, replaceThird) })
			e.at(2400, func() { before(e) })
			e.at(2410, func() {
				e.block(1, 2, never)
				during(e)
			})
			e.at(2420, func() { e.cut(0, 2, never) })
		})
		defer s.tasks.stop()
		s.verifyAt(s.cfg.length)
		return s.sim
	}
}

// wantTTL checks that the lock expires no later than a time, and less than four seconds earlier.
func (e *episode) wantTTL(end time.Duration) {
	e.verify = func() {
		e.swap("PTTL", redlock.Swap{Key: []byte(e.key), Timed: true}, func(out redlock.Outcome, _ bool) {
			if got := e.now + millis(int(out.State.TTL)); got > end+time.Second || got < end-4*time.Second {
				e.fault("the lock expires at %v, want %v", got, end)
			}
		})
	}
}

func extendForAnHour(key string) redlock.Swap {
	swap := extendSwap(key, "a")
	swap.Mine.TTL = time.Hour.Milliseconds()
	return swap
}

// nextHolder releases the lock while an extend waits, and acquires it again with the same token.
func nextHolder(slot int) keyspaceSchedule {
	return inFlightAtRemoval(func(*episode) {}, func(e *episode) {
		e.proxies[1].run(extendForAnHour(e.key), func(redlock.Outcome) {})
		e.on(0).mustApply(300, unlockSwap(e.key, "a"))
		e.at(400, func() { e.on(slot).setsLastTTL(lockSwap(e.key, "a")) })
	})
}

// setsLastTTL sends a swap whose TTL must stand.
func (e *episode) setsLastTTL(swap redlock.Swap) {
	e.swap("write", swap, func(redlock.Outcome, bool) { e.wantTTL(e.now + millis(int(max(swap.Absent.TTL, swap.Mine.TTL)))) })
}

// relativeExtend adds to the TTL as a script does, which runs again if the TTL has changed since its read.
func relativeExtend(ms int) keyspaceSchedule {
	return func(seed uint64, off rules.Off) *sim {
		var add func(e *episode, seen redlock.State)
		add = func(e *episode, seen redlock.State) {
			swap := extendSwap(e.key, "a")
			swap.ID, swap.TTLAtLeast, swap.TTLAtMost, swap.Mine.TTL = seen.ID, seen.TTL, seen.Longest, seen.TTL+int64(ms)
			swap.Other.Effect = redlock.Learn
			e.proxies[1].run(swap, func(out redlock.Outcome) {
				if out.Case == redlock.CaseOther {
					add(e, out.State)
				}
			})
		}
		var seen redlock.State
		return inFlightAtRemoval(func(e *episode) {
			e.on(1).swap("PTTL", redlock.Swap{Key: []byte(e.key), Timed: true}, func(out redlock.Outcome, _ bool) { seen = out.State })
		}, func(e *episode) {
			add(e, seen)
			e.wantTTL(e.now + millis(int(seen.TTL)+ms))
		})(seed, off)
	}
}

func TestSimulatedChangeRules(t *testing.T) {
	for name, tt := range map[string]struct {
		off rules.Off
		run keyspaceSchedule
	}{
		"Outlasted":        {rules.Off{Outlasted: true}, leaverHangs.run},
		"Shown/read":       {rules.Off{Shown: true}, nextHolder(0)},
		"Shown/hint":       {rules.Off{Shown: true}, nextHolder(1)},
		"Untimed/add":      {rules.Off{Untimed: true}, relativeExtend(10_000)},
		"Untimed/subtract": {rules.Off{Untimed: true}, relativeExtend(-8000)},
	} {
		t.Run(name, func(t *testing.T) {
			checkSeeds(t, 2, tt.run)
			firstViolation(t, func(seed uint64) *sim { return tt.run(seed, tt.off) })
		})
	}
}

func TestSimulatedExtendIsNotRepeatedAfterALaterCommand(t *testing.T) {
	checkSeeds(t, 2, inFlightAtRemoval(func(*episode) {}, func(e *episode) {
		e.proxies[1].run(extendForAnHour(e.key), func(redlock.Outcome) {}).Follow()
		e.at(400, func() { e.on(1).setsLastTTL(extendSwap(e.key, "a")) })
	}))
}

// The change takes longer than a release may, because both proxies wait for the leaver.
func TestSimulatedReleasesKeepTheirLimitInAChange(t *testing.T) {
	const limit = 1250 * time.Millisecond
	for _, swap := range []redlock.Swap{unlockSwap("", "a"), {Other: redlock.Leaf{Effect: redlock.Delete}}} {
		checkSeeds(t, 2, inFlightAtRemoval(func(e *episode) { e.proxies[0].pause(2 * time.Second) }, func(e *episode) {
			swap := swap
			swap.Key = []byte(e.key)
			e.block(1, 0, 1800)
			e.proxies[1].run(swap, func(out redlock.Outcome) {
				if out.Elapsed > limit {
					e.fault("the release took %v, want at most %v", out.Elapsed, limit)
				}
			})
		}))
	}
}

// holdAcrossFault is a lock without rivals, which is acquired before the fault and renewed until after it.
func holdAcrossFault(e *episode) {
	if e.now >= e.one.begins {
		return
	}
	r := newRace(e)
	r.renews, r.holder = e.chance(0.3), e.freshToken()
	e.swap("acquire", r.acquireSwap(r.holder), func(redlock.Outcome, bool) { r.hold(e.cfg.length) })
}

func TestSimulationOfHoldersInAHungReplacement(t *testing.T) {
	run := oneFaultSchedule((*oneFault).hangInReplace, holdAcrossFault)
	checkSeeds(t, *simKeyspace, run)
	firstViolation(t, func(seed uint64) *sim { return run(seed, rules.Off{Outlasted: true}) })
}

// racesInHungReplacement runs many episodes of a workload just after some masters begin to hang.
func racesInHungReplacement(workload func(*episode), victims ...int) keyspaceSchedule {
	return stagedFault(func(e *episode) {
		f := e.one
		f.begins, f.length = f.now+millis(1000), millis(2000)
		f.at(1000, func() { f.change(SetChange{Add: f.spare(), Remove: f.master.name()}) })
		f.at(1500, func() { f.hang(victims...) })
		for i := range 24 {
			f.at(1501+2*i, func() { f.begin(workload) })
		}
	})
}

// shorteningAtRemoval calls fail between the two rounds of an extend that shortens a TTL.
func shorteningAtRemoval(fail func(*episode)) keyspaceSchedule {
	run := inFlightAtRemoval(func(e *episode) {
		shorten := extendSwap(e.key, "a")
		shorten.Mine.TTL = 15_000
		e.delayAnswers(1, 12, 0, 1)
		e.on(1).setsLastTTL(shorten)
	}, fail)
	// With an odd seed, proxy 1 has granted the lock, so it needs no round to find the grant.
	return func(seed uint64, off rules.Off) *sim { return run(2*seed+1, off) }
}

func TestSimulatedShorteningMeetsAReplacement(t *testing.T) {
	for name, tt := range map[string]struct {
		fail       func(*episode)
		inRegister bool
	}{
		"the leaver hangs":            {func(*episode) {}, true},
		"the removal voids its votes": {func(e *episode) { e.isolate(1, int(e.timeout().Milliseconds())-25) }, false}, // too late for an ordinary retry
	} {
		t.Run(name, func(t *testing.T) {
			run := shorteningAtRemoval(tt.fail)
			checkSeeds(t, 2, func(seed uint64, off rules.Off) *sim {
				s := run(seed, off)
				if s.usedRegister != tt.inRegister {
					s.fault("the register was used: %v, want %v", s.usedRegister, tt.inRegister)
				}
				return s
			})
			wantViolation(t, run(1, rules.Off{Outlasted: true}), "write failed")
		})
	}
}

// racesAtHungRemoval starts races while only one proxy knows that the leaver has been removed. The
// leaver and the joiner hang, and each of the other masters is close to one proxy.
func racesAtHungRemoval(e *episode) {
	f := e.one
	f.begins, f.length, f.apart[2] = f.now+millis(1000), millis(5000), millis(6)
	f.at(1000, func() { f.change(SetChange{Add: f.spare(), Remove: f.master.name()}) })
	removed := func(p *simProxy) bool { return len(p.quorum.Voters().Masters) == 3 }
	f.at(1500, func() {
		f.hang(2, 3)
		f.poll(time.Millisecond, func() bool { return slices.ContainsFunc(f.proxies, removed) }, func() {
			for i := range 24 {
				f.at(i, func() { f.begin(raceWorkload) })
			}
		})
	})
}
