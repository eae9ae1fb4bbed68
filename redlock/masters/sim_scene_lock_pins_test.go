package masters

import (
	"cmp"
	"fmt"
	"sync"
	"testing"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
)

// This file has the scenes in which a client reads a contested grant. See "Pins" in redlock/README.md.

// acquireForms turn SET NX into the other acquires that can give way.
var acquireForms = map[string]func(*episode, *redlock.Swap){
	"SET NX":       func(*episode, *redlock.Swap) {},
	"two keys":     func(e *episode, s *redlock.Swap) { *s = e.onPair(*s) },
	"SETNX EXPIRE": func(_ *episode, s *redlock.Swap) { s.Other = redlock.Leaf{Effect: redlock.Expire, TTL: s.Absent.TTL} },
	"set or extend": func(e *episode, s *redlock.Swap) {
		s.Token, s.HasToken, s.Mine = s.Absent.Value, true, extendSwap(e.key, "a").Mine
	},
}

// showsToken sends one of the commands that can show token "a", and calls then if it does.
func (e *episode) showsToken(then func()) {
	swap, learn := redlock.Swap{Key: []byte(e.key)}, redlock.Leaf{Effect: redlock.Learn}
	switch e.rand.IntN(4) {
	case 0: // GET
		swap.Shows = true
	case 1: // a script that compares the token
		swap.Token, swap.HasToken = []byte("a"), true
	case 2: // a script that reads two keys
		swap.Absent, swap.Mine, swap.Other, swap.And = learn, learn, learn, []redlock.Part{{Key: []byte(e.key + "b")}}
	case 3: // SET NX GET
		swap = lockSwap(e.key, "other")
		swap.Shows = true
	}
	e.swap("read", swap, func(out redlock.Outcome, ok bool) {
		if ok && !out.Applied && string(out.State.Value) == "a" {
			then()
		}
	})
}

// wantKept checks that token "a" keeps its quorum until the faults are over.
func (e *episode) wantKept() {
	switch {
	case e.copiesOf([]byte(e.key), "a") <= e.cfg.masters/2:
		e.fault("%s has lost its quorum after a client read its token", e.key)
	case e.now < e.healthyFrom:
		e.at(20, e.wantKept)
	}
}

// unheardMajorities gives attempts a bare majority, of which their proxy misses one vote. A client
// reads each key through another proxy, before or while the attempt gives way.
func unheardMajorities(form string, count func(result string)) keyspaceSchedule {
	return func(seed uint64, off rules.Off) *sim {
		n := []int{3, 3, 5}[seed%3]
		s := newKeyspaceSim(seed, simConfig{masters: n, proxies: 2, calm: true, off: off})
		order, length, resets, hangs := s.rand.Perm(n), 100+s.rand.IntN(3000), s.chance(0.5), s.chance(0.3)
		s.healthyFrom = s.now + millis(9000)
		s.at(1000, func() {
			for range 12 {
				s.begin(func(e *episode) {
					for _, m := range order[1 : 1+n/2] {
						e.masters[m].set(e.key, []byte("rival"), int64(100+e.rand.IntN(1500)))
					}
					readUnheardMajority(e, form, count)
				})
			}
			s.delayAnswers(0, length, order[0])
			if resets {
				s.at(4, s.proxies[0].links[order[0]].fail)
			}
			if hangs {
				s.AfterFunc(s.between(1, 30), func() { s.stallMasters(millis(length), order[0]) })
			}
		})
		return s.finish(s.healthyFrom + millis(1000))
	}
}

func readUnheardMajority(e *episode, form string, count func(result string)) {
	swap, reply := lockSwap(e.key, "a"), "an error"
	acquireForms[form](e, &swap)
	op := e.on(0).swap("acquire", swap, func(out redlock.Outcome, ok bool) {
		if ok {
			reply = map[bool]string{true: "OK", false: "nil"}[got(&out)]
		}
	})
	if op.Swap.IsAcquire() {
		[]func(){op.HangUp, op.Follow, func() {}}[e.rand.IntN(3)]()
	}
	e.AfterFunc(e.between(0, []float64{4, 40, 200, 900}[e.rand.IntN(4)]), func() {
		e.on(1).showsToken(func() {
			count("shown")
			e.wantKept()
		})
	})
	e.verify = func() {
		e.get(e.key, func(token string) {
			if count(fmt.Sprintf("%s, held %v", reply, token == "a")); reply == "nil" && token == "a" {
				e.fault("%s is held after a denial", e.key)
			}
		})
	}
}

func TestSimulationOfUnheardMajorities(t *testing.T) {
	for form := range acquireForms {
		t.Run(form, func(t *testing.T) {
			var mu sync.Mutex
			results := map[string]int{}
			checkSeeds(t, cmp.Or(*simSchedules/20, 1), unheardMajorities(form, func(result string) {
				mu.Lock()
				defer mu.Unlock()
				results[result]++
			}))
			t.Log(form, results)
		})
	}
}

// pinnedWinner has an attempt get m0 and m2, while the link to m2 breaks. A reader pins it before
// it gives way to the rival on m1, whose copy then goes. The attempt's client must get the lock.
func pinnedWinner(e *episode) {
	e.masters[1].set(e.key, []byte("rival"), 100)
	e.delayAnswers(0, 20, 2)
	e.on(0).swap("acquire", lockSwap(e.key, "a"), func(out redlock.Outcome, _ bool) {
		if !out.Applied {
			e.fault("the winner got %+v", out)
		}
	}).Follow()
	e.at(5, func() { e.on(1).get(e.key, func(string) {}) })
	e.at(15, func() { e.cut(0, 2, 6000) })
	e.verify = func() { e.want("a") }
}

// repairedWinner cuts a contender's proxy off just before it gives way. Another proxy's repair
// then copies the attempt to the last master, so that a read there needs no pin.
func repairedWinner(e *episode) {
	e.masters[1].set(e.key, []byte("rival"), 100)
	e.delayAnswers(0, 10, 2)
	e.on(0).swap("acquire", lockSwap(e.key, "a"), func(redlock.Outcome, bool) {}).Follow()
	e.at(5, func() {
		for master := range e.masters[:3] {
			e.cut(0, master, 4000)
		}
		e.proxies[1].quorum.Heal([]byte(e.key))
	})
	e.at(3000, func() {
		e.on(1).get(e.key, func(token string) {
			if token != "a" {
				e.fault("got %q, want the attempt's token", token)
			}
			e.wantKept()
		})
	})
}

func pinScene(scene func(*episode)) keyspaceSchedule {
	return func(seed uint64, off rules.Off) *sim {
		s := newKeyspaceSim(seed, simConfig{masters: 3, proxies: 2, calm: true, off: off})
		s.healthyFrom = s.now + millis(9000)
		s.at(1000, func() { s.begin(scene) })
		return s.finish(s.healthyFrom)
	}
}

func TestSimulatedPinRules(t *testing.T) {
	ignore := func(string) {}
	for name, tt := range map[string]struct {
		run keyspaceSchedule
		off rules.Off
	}{
		"a read pins nothing":              {unheardMajorities("SET NX", ignore), rules.Off{Pinned: true}},
		"losers extend every copy":         {unheardMajorities("SETNX EXPIRE", ignore), rules.Off{Deferred: true}},
		"repair pins nothing":              {pinScene(repairedWinner), rules.Off{PinnedCopy: true}},
		"a pinned contender stays pending": {pinScene(pinnedWinner), rules.Off{Resumed: true}},
	} {
		t.Run(name, func(t *testing.T) {
			seed := firstViolation(t, func(seed uint64) *sim { return tt.run(seed, tt.off) })
			report(t, seed, tt.run(seed, rules.Off{}))
		})
	}
}
