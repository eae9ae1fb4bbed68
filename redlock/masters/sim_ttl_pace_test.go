package masters

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/keystore"
	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/resp/keyspace"
)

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
	case b.zones && lost-allowed <= time.Duration(e.missedCarries)*millis(b.roundTrip)/2:
		e.count.failures.add(expected.MissedCarry, 1)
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

func TestSimulatedMissedCarryStillSlowsATTL(t *testing.T) {
	b := busyTraffic["short TTL"]
	b.proxies, b.zones, b.roundTrip = 2, true, 30
	s := b.pace(3, rules.Off{})
	if report(t, 3, s); s.count.failures[expected.MissedCarry] == 0 {
		t.Errorf("the TTL kept its pace; if %q is fixed, delete it", expected.MissedCarry)
	}
}
