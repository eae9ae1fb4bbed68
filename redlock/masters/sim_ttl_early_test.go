package masters

import (
	"fmt"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/resp/keyspace"
)

// watchExpiry polls a key through the nearby proxy 1. The key must be visible for its TTL from the
// request, and exclude other clients for its TTL from the reply, which has just arrived.
func (e *episode) watchExpiry(key string, sent time.Duration, ttl int64) {
	visible, held := visibleUntil(sent, ttl), visibleUntil(e.now, ttl)
	var poll func(command string, until time.Duration, gone func(keyspace.Reply) bool)
	poll = func(command string, until time.Duration, gone func(keyspace.Reply) bool) {
		e.timely(e.proxies[1], []string{command}, func(replies []keyspace.Reply, ok bool) {
			switch {
			case e.now >= until:
			case ok && gone(replies[0]):
				e.fault("%s found the key expired %v early", command, until-e.now)
			default:
				e.at(1, func() { poll(command, until, gone) })
			}
		})
	}
	e.AfterFunc(max(visible-millis(40)-e.now, 0), func() {
		poll("EXISTS "+key, visible, func(r keyspace.Reply) bool { return r.Int == 0 })
	})
	e.AfterFunc(max(visible-e.now, 0), func() {
		poll("SET "+key+" rival NX PX 50", held, func(r keyspace.Reply) bool { return r.Kind == keyspace.Status })
	})
}

// setWatched sets a key of the group {a} through the distant proxy 0, in one of several ways.
func (e *episode) setWatched(ttl int64) {
	p, key := e.proxies[0], "{a}"+e.freshToken()
	run := func(then func(sent time.Duration), commands ...string) {
		sent := e.now
		e.timely(p, commands, func(_ []keyspace.Reply, ok bool) {
			if ok {
				then(sent)
			}
		})
	}
	set, watch := fmt.Sprint("SET ", key, " mine PX ", ttl), func(sent time.Duration) { e.watchExpiry(key, sent, ttl) }
	switch e.rand.IntN(4) {
	case 0:
		run(watch, set)
	case 1: // with the promise that the first write leaves
		run(func(time.Duration) { run(watch, set) }, "SET "+key+" mine PX 2000")
	case 2:
		run(watch, set, "INCR {b}total")
	default: // in Redlock, before the register adopts it
		swap, sent := lockSwap(key, "mine"), e.now
		swap.Absent.TTL = ttl
		p.run(swap, func(out redlock.Outcome) {
			if out.Applied {
				watch(sent)
				e.AfterFunc(0, func() { run(func(time.Duration) {}, "STRLEN "+key) })
			}
		})
	}
}

// expiriesInBusyGroup returns a schedule that sets TTLs beside a running one. The answers to
// the writer are often late, so that the masters carry as much as they may.
func expiriesInBusyGroup(faults func(*keyspaceSim)) keyspaceSchedule {
	return func(seed uint64, off rules.Off) *sim {
		const window, writes = 9000, 30
		e := busyGroup{proxies: 3}.start(seed, off)
		defer e.tasks.stop()
		for _, l := range e.proxies[0].links {
			l.detour = millis([]int{30, 10, 0}[seed%3]) / 2
		}
		e.runFor(2 * time.Second)
		e.healthyFrom = e.now + time.Hour
		sent := e.now
		e.timely(e.proxies[0], []string{fmt.Sprint("SET {a}window 0 PX ", window)}, func([]keyspace.Reply, bool) {
			e.watchExpiry("{a}window", sent, window)
		})
		for i := range writes {
			e.at(200+i*250, func() {
				e.setWatched([]int64{30, 120, 600}[e.rand.IntN(3)])
				e.AfterFunc(e.between(0, 30), func() { e.delayAnswers(0, e.rand.IntN(60), 0, 1, 2) })
				e.AfterFunc(e.between(0, 250), func() {
					e.timely(e.proxies[2], []string{"INCR {a}count", "INCR {b}total"}, func([]keyspace.Reply, bool) {})
					if faults != nil && i%3 == 0 {
						e.AfterFunc(e.between(0, 3), func() { faults(e.keyspaceSim) })
					}
				})
			})
		}
		e.runFor(millis(window) + time.Second)
		return e.sim
	}
}

// ttlAfterLateAnswers sets a TTL with a promise whose answers took 40 ms. The masters count that
// time for the running TTL, and the new one loses its whole margin.
func ttlAfterLateAnswers(e *episode) {
	e.timely(e.proxies[1], []string{"SET {a}window 0 PX 9000"}, func([]keyspace.Reply, bool) {
		e.at(20, func() {
			e.delayAnswers(0, 40, 0, 1, 2)
			e.timely(e.proxies[0], []string{"SET {a}key first"}, func([]keyspace.Reply, bool) {
				sent := e.now
				e.timely(e.proxies[0], []string{"SET {a}key mine PX 600"}, func([]keyspace.Reply, bool) { e.watchExpiry("{a}key", sent, 600) })
			})
		})
	})
}

// stepsClock adds to an outage that a master's clock steps, unless one is still recovering.
func (s *keyspaceSim) stepsClock() {
	s.outages()
	for _, m := range s.masters {
		if m.lost {
			return
		}
	}
	m := s.masters[s.rand.IntN(len(s.masters))]
	m.lose(m.stepClock)
}

func TestSimulatedTTLsNeverEndEarlyInBusyGroups(t *testing.T) {
	for name, faults := range map[string]func(*keyspaceSim){"late answers": nil, "outages": (*keyspaceSim).outages, "losses": (*keyspaceSim).losses, "steps": (*keyspaceSim).stepsClock} {
		t.Run(name, func(t *testing.T) { checkSeeds(t, *simKeyspace, expiriesInBusyGroup(faults)) })
	}
}

func TestSimulatedTransitRules(t *testing.T) {
	transactions := busyTraffic["transaction"]
	transactions.roundTrip, transactions.proxies = 10, 2
	for name, tt := range map[string]struct {
		off rules.Off
		run keyspaceSchedule
	}{
		"Carried": {rules.Off{Carried: true}, transactions.pace},
		"Transit": {rules.Off{Transit: true}, expiriesInBusyGroup(nil)},
		"Margin":  {rules.Off{Margin: true}, keyspaceScene(ttlAfterLateAnswers)},
	} {
		t.Run(name, func(t *testing.T) {
			seed := firstViolation(t, func(seed uint64) *sim { return tt.run(seed, tt.off) })
			report(t, seed, tt.run(seed, rules.Off{}))
		})
	}
}

func TestSimulatedPTTLHidesTheTransitPadding(t *testing.T) {
	for _, roundTrip := range []int{0, 2, 10, 30} {
		checkSeeds(t, 2, func(seed uint64, off rules.Off) *sim {
			e := busyGroup{proxies: 2, roundTrip: roundTrip}.start(seed, off)
			defer e.tasks.stop()
			var next func(n int)
			next = func(n int) {
				ttl, renewed := []int64{100 + 20*int64(roundTrip), 60_000}[n%2], e.renewed
				read := [][]string{{"PTTL {a}key"}, {"PTTL {a}key", "INCR {a}key"}, {"PTTL {a}key", "INCR {b}total"}}[n%3]
				e.timely(e.pick(), []string{fmt.Sprint("SET {a}key 1 PX ", ttl)}, func([]keyspace.Reply, bool) {
					e.timely(e.pick(), read, func(replies []keyspace.Reply, ok bool) {
						if ok && replies[0].Int > ttl && e.renewed == renewed { // a renewal has a larger allowance
							e.fault("%v shows %d of %d ms at a round trip of %d ms", read, replies[0].Int, ttl, roundTrip)
						}
						next(n + 1)
					})
				})
			}
			e.timely(e.pick(), []string{"SET {a}window 0 PX 600000"}, func([]keyspace.Reply, bool) { next(0) })
			e.runFor(millis(300 + 400*roundTrip))
			return e.sim
		})
	}
}
