package masters

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/keystore"
)

// This file has the scenes of "TTLs in transit" in redlock/register/README.md.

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
// the writer are often late, so that age inheritance adds as much as it may.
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

// busyGroup is a schedule in which clients keep writing to the group {a}, while the TTL of
// {a}window runs. In a command, # stands for a number that no other command has.
type busyGroup struct {
	commands  []string
	roundTrip int  // in milliseconds
	proxies   int  // that the clients use
	zones     bool // each proxy has one nearby master
	adopts    bool // each command follows a SET NX of {a}lock# in Redlock
}

// start returns an episode whose proxies have measured their round trips.
func (b busyGroup) start(seed uint64, off rules.Off) *episode {
	s := newKeyspaceSim(seed, simConfig{masters: 3, proxies: b.proxies, calm: true, off: off, timeouts: defaultTimeouts, skip: skips{scrub: true}})
	for _, p := range s.proxies {
		for i, l := range p.links {
			if !b.zones || i != p.slot {
				l.detour = millis(b.roundTrip) / 2
			}
		}
	}
	s.runFor(2 * time.Second)
	s.begin(func(*episode) {})
	return s.episodes[0]
}

// timely runs commands, and renews their TTLs until the reply may be sent, as a connection does.
func (e *episode) timely(p *simProxy, commands []string, then func(replies []keyspace.Reply, ok bool)) {
	t := scriptTask(commands...)
	var done func(keystore.Result, error)
	done = func(r keystore.Result, err error) {
		if late := r.Late(p.Now()); late && r.Renewable() {
			e.renewed++
			p.keys.Renew(r, done)
		} else {
			replies, _ := r.Reply.([]keyspace.Reply)
			e.AfterFunc(0, func() { then(replies, err == nil && !late) })
		}
	}
	t.Transacts, t.Done = &e.transacts, done
	p.keys.Do(t)
}

// write runs four clients until a time.
func (b busyGroup) write(e *episode, until time.Duration) {
	var next func(p *simProxy)
	next = func(p *simProxy) {
		if e.now >= until {
			return
		}
		n := e.freshToken()
		run := func() {
			commands := strings.Split(strings.ReplaceAll(strings.Join(b.commands, ";"), "#", n), ";")
			e.timely(p, commands, func([]keyspace.Reply, bool) { e.AfterFunc(e.between(0, 5), func() { next(p) }) })
		}
		if b.adopts {
			p.run(lockSwap("{a}lock"+n, n), func(redlock.Outcome) { e.AfterFunc(0, run) })
		} else {
			run()
		}
	}
	for i := range 4 {
		next(e.proxies[i%b.proxies])
	}
}

// pace checks that the TTL of {a}window runs neither fast nor 3 % slow.
func (b busyGroup) pace(seed uint64, off rules.Off) *sim {
	const ttl = 60_000
	e := b.start(seed, off)
	defer e.tasks.stop()
	read := func(commands ...string) (left, at time.Duration) {
		answered := false
		e.timely(e.proxies[0], append(commands, "PTTL {a}window"), func(replies []keyspace.Reply, ok bool) {
			if answered = true; !ok {
				e.fault("%v failed on healthy masters", commands)
				return
			}
			left, at = millis(int(replies[len(commands)].Int)), e.now
		})
		for !answered {
			e.runFor(millis(1))
		}
		return left, at
	}
	sent := e.now
	read(fmt.Sprint("SET {a}window 0 PX ", ttl))
	before, began := read()
	length := millis(1000 + 500*b.roundTrip)
	b.write(e, e.now+length)
	e.runFor(length + millis(30*b.roundTrip))
	after, ended := read()
	lost := ended + after - (began + before)
	switch allowed := length * 3 / 100; {
	case lost <= allowed:
	case b.zones && lost-allowed <= time.Duration(e.uninheritable)*millis(b.roundTrip)/2:
		e.count.failures.add(expected.MissedInheritance, 1)
	default:
		e.fault("the TTL stood still for %v of %v", lost, length)
	}
	if early := visibleUntil(sent, ttl) - (ended + after); early > 0 {
		e.fault("the TTL ends %v early", early)
	}
	return e.sim
}

var busyTraffic = map[string]busyGroup{
	"counter":               {commands: []string{"INCR {a}window"}},
	"renewed key":           {commands: []string{"INCR {a}window", "SET {a}other 1 PX 20000"}},
	"short TTL":             {commands: []string{"SET {a}other 1 PX 100"}},
	"new keys":              {commands: []string{"SET {a}# 1 PX 500"}},
	"transaction":           {commands: []string{"INCR {a}window", "INCR {b}total"}},
	"transaction with TTLs": {commands: []string{"SET {a}other 1 PX 20000", "SET {b}other 1 PX 200"}},
	"adoption":              {commands: []string{"STRLEN {a}lock#"}, adopts: true},
}

func TestSimulatedTTLsKeepPaceInBusyGroups(t *testing.T) {
	for name, b := range busyTraffic {
		for _, at := range []struct{ roundTrip, proxies int }{{0, 2}, {2, 2}, {10, 2}, {30, 1}, {30, 2}} {
			b.roundTrip, b.proxies = at.roundTrip, at.proxies
			t.Run(fmt.Sprintf("%s/%d ms/%d proxies", name, b.roundTrip, b.proxies), func(t *testing.T) { checkSeeds(t, 1, b.pace) })
		}
	}
}

// Between zones, more writes reach only some masters before a rival's Prepare does.
func TestSimulatedTransactionsKeepTTLsAtPaceBetweenZones(t *testing.T) {
	b := busyTraffic["transaction"]
	b.proxies, b.zones = 2, true
	for _, b.roundTrip = range []int{2, 30} {
		s := b.pace(1, rules.Off{})
		if report(t, 1, s); s.count.failures != nil {
			t.Errorf("got %v at %d ms, want the pace", s.count.failures, b.roundTrip)
		}
	}
}

func TestSimulatedMissedInheritanceStillSlowsATTL(t *testing.T) {
	b := busyTraffic["short TTL"]
	b.proxies, b.zones, b.roundTrip = 2, true, 30
	s := b.pace(3, rules.Off{})
	if report(t, 3, s); s.count.failures[expected.MissedInheritance] == 0 {
		t.Errorf("the TTL kept its pace; if %q is fixed, delete it", expected.MissedInheritance)
	}
}

// A write inherits up to a millisecond of age from the previous value, which must not shorten its TTL.
func TestRegisterKeyIsVisibleInItsLastMillisecond(t *testing.T) {
	checkSeeds(t, 50, keyspaceScene(func(e *episode) {
		ignore := func([]keyspace.Reply, bool) {}
		e.on(0).script([]string{"HSET k holder 1", "PEXPIRE k 100"}, ignore)
		e.AfterFunc(e.between(20, 21), func() {
			visible := visibleUntil(e.now, 30)
			e.on(0).script([]string{"PEXPIRE k 30"}, ignore)
			e.AfterFunc(visible-e.now-500*time.Microsecond, func() {
				e.on(0).script([]string{"EXISTS k"}, func(replies []keyspace.Reply, ok bool) {
					if ok && replies[0].Int == 0 && e.now < visible {
						e.fault("the key expired %v early", visible-e.now)
					}
				})
			})
		})
	}))
}
