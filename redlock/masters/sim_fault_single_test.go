package masters

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"redlock-proxy/redlock/internal/rules"
)

// The single-fault simulation runs the recommended deployment: default flags, two or three proxies,
// and three or five masters in three zones. Clients contend, and exactly one thing fails. Nothing is
// excused. Only a command in flight on a failing proxy may fail, and any other finding must have the
// cause of an expected failure.

const (
	simZones = 3
	// faultRecovery is how long workloads keep starting after a fault has ended. It covers a resync.
	faultRecovery = 4 * time.Second
)

// oneFault is the state of such a schedule.
type oneFault struct {
	*keyspaceSim
	hanging []int // in a replacement: the leaver, the joiner, or both
	harmLog
	apart    [simZones]time.Duration // one way, between the two other zones
	master   *simMaster              // that the fault may hit
	proxy    *simProxy               // in its zone
	begins   time.Duration
	length   time.Duration
	failing  *simProxy     // it gets no new commands
	adds     bool          // the fault raises the quorum, and takes no master away
	divides  bool          // the fault separates the first two zones
	switched time.Duration // when the set of masters last changed

	unclear     map[string][]*simMessage // see noteRelease
	attempts    map[string][]*attemptLog // by key
	shortLeases map[string]bool          // keys with TTLs of at most 120 ms
	counted     map[string]bool          // expected failures, with their keys
	histories   lockHistories

	isStaged bool // its scene injects any fault itself
}

// symptom is something that a client of one healthy Redis would not have seen.
type symptom struct {
	key, text string
	final     bool // it was found by the episode's last check

	// Of an error.
	err          error
	command      string
	proxy        *simProxy
	sent         time.Duration
	duringChange bool // a proxy switched to another set of masters during the command, or just before
}

// oneFaultSchedule returns a schedule that starts workloads around a fault, most of them very close to it.
func oneFaultSchedule(fault func(*oneFault), workloads ...func(*episode)) keyspaceSchedule {
	return consensusByFlag.oneFaultSchedule(fault, workloads...)
}

func (mode consensusMode) oneFaultSchedule(fault func(*oneFault), workloads ...func(*episode)) keyspaceSchedule {
	const episodes = 24
	return func(seed uint64, off rules.Off) *sim {
		f := mode.newOneFault(seed, off)
		f.AfterFunc(f.begins-f.now, func() { fault(f) })
		for range episodes {
			workload := workloads[f.rand.IntN(len(workloads))]
			f.AfterFunc(f.drawStart()-f.now, func() { f.begin(workload) })
		}
		f.runFor(f.begins - f.now) // the fault may lengthen the schedule
		return f.finish(f.cfg.length + 2*longestHold + f.calmDown())
	}
}

func newOneFault(seed uint64, off rules.Off, old ...int) *oneFault {
	return consensusByFlag.newOneFault(seed, off, old...)
}

func (mode consensusMode) newOneFault(seed uint64, off rules.Off, old ...int) *oneFault {
	cfg := simConfig{masters: []int{3, 3, 5, 3}[seed%4], proxies: 2 + int(seed%3)/2, changes: true, calm: true, converges: true, consensus: mode, off: off, old: old}
	f := &oneFault{keyspaceSim: newKeyspaceSim(seed, cfg), unclear: map[string][]*simMessage{}, attempts: map[string][]*attemptLog{}, shortLeases: map[string]bool{}, counted: map[string]bool{}}
	f.one, f.harmLog = f, newHarmLog()
	farthest := []float64{1, 1, 2, 8}[f.rand.IntN(4)]
	for zone := range f.apart {
		f.apart[zone] = f.between(0.1, farthest)
	}
	f.master = f.masters[f.rand.IntN(cfg.masters)]
	f.proxy = f.proxies[f.master.index%simZones%cfg.proxies]
	f.begins, f.length = f.now+f.between(2000, 3000), f.between(20, []float64{300, 1500, 6000}[f.rand.IntN(3)])
	f.cfg.length = f.begins + f.length + faultRecovery
	return f
}

// finish ends the schedule, and counts its harm.
func (f *oneFault) finish(end time.Duration) *sim {
	f.keyspaceSim.finish(end)
	f.checkHistories()
	f.count.harm, f.count.episodes = f.table(), len(f.episodes)
	if f.cfg.proxies == 3 {
		f.count.threeProxies++
	}
	return f.sim
}

func (f *oneFault) drawStart() time.Duration {
	switch f.rand.IntN(6) {
	case 0, 1:
		return f.begins + f.between(-15, 5)
	case 2:
		return f.begins + f.between(-200, 200)
	case 3:
		return f.begins - f.between(0, 2000)
	}
	return f.begins + time.Duration(f.rand.Int64N(int64(f.length+faultRecovery)))
}

// distanceOf returns the one-way delay between the zones of a link. f may be nil.
func (f *oneFault) distanceOf(l *simLink) time.Duration {
	from, to := l.proxy.slot, l.index%simZones
	if f == nil || from == to {
		return 0
	}
	return f.apart[simZones-from-to]
}

// pick returns a proxy for a command. A load balancer keeps new commands away from a failing one.
func (s *keyspaceSim) pick() *simProxy {
	slot := s.rand.IntN(len(s.proxies))
	if s.one != nil && s.proxies[slot] == s.one.failing {
		slot = (slot + 1) % len(s.proxies)
	}
	return s.proxies[slot]
}

// find counts an expected failure once for a key, and reports any other finding.
func (f *oneFault) find(found symptom) {
	f.note("FINDING %s", found.text)
	cause := f.causeOf(&found)
	if cause == "" || f.cfg.consensus == consensusOnAll {
		f.fault("with a fault at %v for %v: %s", f.begins, f.length, found.text)
		return
	}
	if f.noteSymptom(cause, &found); !f.counted[string(cause)+found.key] {
		f.counted[string(cause)+found.key] = true
		f.expectFailure(cause, found.key)
	}
}

// fault records a wrong result of the episode's keys.
func (e *episode) fault(format string, args ...any) {
	if e.one == nil {
		e.sim.fault(format, args...)
		return
	}
	e.one.find(symptom{key: e.key, text: fmt.Sprintf(format, args...), final: e.verifying})
}

// commandFailed records an error. It is no finding if the command was in flight when its proxy failed.
func (f *oneFault) commandFailed(e *episode, p *simProxy, what string, sent time.Duration, err error) {
	if sent <= p.failedAt {
		f.noteSymptom(inFlight, &symptom{key: e.key, err: err, command: what})
		return
	}
	f.find(symptom{
		key: e.key, text: fmt.Sprintf("%s: %s failed after %v: %v", e.key, what, f.now-sent, err), final: e.verifying,
		err: err, command: what, proxy: p, sent: sent, duringChange: f.switched > 0 && sent < f.switched+f.cfg.times().MembershipChange(),
	})
}

var contendedWorkloads = []func(*episode){
	raceWorkload, pipelinedRace, renewingRace, impatientRace, pairRace, transactionRace,
	lockWorkload, pairWorkload, shortLeases, counterWorkload, exchangeWorkload, transferWorkload, tokenWorkload,
}

// simpleLocks are the locks that applications write by hand. Their releases do not identify a grant.
var simpleLocks = []func(*episode){constantTokenRace, deletingRace, cacheLockRace}

func shortLeases(e *episode) {
	e.one.shortLeases[e.key] = true
	leaseWorkload(e)
}

func TestSimulationOfOneFault(t *testing.T) {
	consensusByFlag.checkSingleFaults(t, *simSchedules/50, func(string) []func(*episode) { return contendedWorkloads })
}

func TestSimulationOfOneFaultWithSimpleLocks(t *testing.T) {
	consensusByFlag.checkSingleFaults(t, *simSchedules/100, func(string) []func(*episode) { return simpleLocks })
}

// checkSingleFaults runs n schedules of each fault, and logs their harm.
func (mode consensusMode) checkSingleFaults(t *testing.T, n int, workloads func(fault string) []func(*episode)) {
	n = max(n, 1)
	total := harmReport{byFault: map[string]harmRow{}}
	for i, name := range slices.Sorted(maps.Keys(singleFaults)) {
		t.Run(name, func(t *testing.T) {
			run := mode.oneFaultSchedule(singleFaults[name], workloads(name)...)
			c := runSchedules(t, n, func(seed uint64) *sim { return run(seed+uint64(i)<<48, rules.Off{}) })
			total.add(name, len(selectedSeeds(n)), &c)
			if *simSeed == 0 && !t.Failed() && (c.grants < 3*n || c.checked < n) {
				t.Errorf("too little happened in %d schedules: %+v", n, c)
			}
		})
	}
	t.Log(&total)
}

// singleFaults begin a fault, which ends after the schedule's length.
var singleFaults = map[string]func(*oneFault){
	"none": func(*oneFault) {},

	"restart empty":   (*oneFault).killMaster,
	"restart durable": func(f *oneFault) { restartsDurable(f.master, nil); f.hangMaster() },
	"restart behind":  func(f *oneFault) { f.master.lose(f.master.restartBehind); f.hangMaster() },
	"failover":        func(f *oneFault) { f.master.lose(f.master.promote); f.hangMaster() },
	"demotion":        func(f *oneFault) { f.master.demote() },
	"flush":           func(f *oneFault) { f.master.lose(f.master.flush) },
	"eviction":        func(f *oneFault) { f.master.lose(f.master.evict) },
	"clock step":      func(f *oneFault) { f.master.lose(f.master.stepClock) },
	"hang":            (*oneFault).hangMaster,
	"slow disk":       (*oneFault).slowDisk,
	"master cut off":  func(f *oneFault) { f.cut(f.master.links...) },

	"link cut":   func(f *oneFault) { f.cut(f.pick().links[f.master.index]) },
	"zones cut":  (*oneFault).cutZones,
	"link reset": func(f *oneFault) { f.pick().links[f.master.index].fail() },

	"proxy killed":  (*oneFault).killProxy,
	"proxy paused":  func(f *oneFault) { f.failProxy(); f.proxy.pause(f.length) },
	"proxy cut off": func(f *oneFault) { f.failProxy(); f.cut(f.proxy.links...) },
	"host":          func(f *oneFault) { f.killProxy(); f.killMaster() },

	"add":     func(f *oneFault) { f.change(SetChange{Add: f.spare()}) },
	"replace": func(f *oneFault) { f.change(SetChange{Add: f.spare(), Remove: f.master.name()}) },
	"remove":  (*oneFault).addAndRemove,

	"replace hang": (*oneFault).hangInReplace,
}

func (f *oneFault) hangMaster() { f.stallMasters(f.length, f.master.index) }

func (f *oneFault) killMaster() {
	restartsEmpty(f.master, nil)
	f.hangMaster()
}

func (f *oneFault) slowDisk() {
	f.slow.disks = map[*simMaster]*simDisk{f.master: {most: f.upTo(slowestWrite)}}
	f.AfterFunc(f.length, func() { f.slow.disks = nil })
}

// cut holds up the traffic of some links, which return one at a time.
func (f *oneFault) cut(links ...*simLink) {
	for _, l := range links {
		l.blocked = f.now + f.length - time.Duration(f.rand.Int64N(int64(f.length/2)))
		f.note("m%d p%d cut until %v", l.index, l.proxy.slot, l.blocked)
	}
}

// cutZones separates the first two zones, so their proxies reach different majorities.
func (f *oneFault) cutZones() {
	f.divides = true
	for _, m := range f.masters[:f.cfg.masters] {
		if zone := m.index % simZones; zone < 2 {
			f.cut(f.proxies[1-zone].links[m.index])
		}
	}
}

// failProxy takes the proxy out of service until the fault has ended and it is ready again.
func (f *oneFault) failProxy() {
	f.failing, f.proxy.failedAt = f.proxy, f.now
	f.AfterFunc(f.length+watchPeriod, func() {
		f.poll(watchPeriod, func() bool { return f.failing.quorum.Ready() }, func() { f.failing = nil })
	})
}

func (f *oneFault) killProxy() {
	f.failProxy()
	f.proxy.die()
	f.AfterFunc(f.length, func() {
		f.failing = f.startProxy(f.proxy.slot)
		for _, l := range f.failing.links {
			l.connect()
		}
	})
}

func (f *oneFault) spare() string { return f.masters[f.cfg.masters].name() }

func (f *oneFault) addAndRemove() {
	f.cfg.length += faultRecovery // for the resync between the two
	f.change(SetChange{Add: f.spare()}, SetChange{Remove: f.master.name()})
}

// change runs membership changes one after another. A race begins whenever a proxy switches to a new set.
func (f *oneFault) change(changes ...SetChange) {
	f.adds = changes[0].Remove == ""
	voters := f.proxy.quorum.Voters()
	var watch func()
	watch = func() {
		f.poll(time.Millisecond, func() bool { return f.proxy.quorum.Voters() != voters }, func() {
			voters, f.switched = f.proxy.quorum.Voters(), f.now
			f.begin(pipelinedRace)
			watch()
		})
	}
	watch()
	f.runChanges(changes)
}

func (f *oneFault) runChanges(changes []SetChange) {
	f.switched = f.now
	f.proxy.Start(func() {
		if _, err := f.proxy.reconciler.change(simContext, changes[0]); err != nil {
			f.fault("the change %+v failed: %v", changes[0], err)
		} else if len(changes) > 1 {
			f.poll(time.Millisecond, f.mayStop, func() { f.runChanges(changes[1:]) })
		}
	})
}

// hangInReplace is the single fault in which the leaver of a replacement hangs, or the joiner, or both.
func (f *oneFault) hangInReplace() {
	delay := f.between(20, 1500)
	victims := [][]int{{f.master.index}, {f.cfg.masters}, {f.master.index, f.cfg.masters}}[f.rand.IntN(3)]
	f.cfg.length += delay
	f.change(SetChange{Add: f.spare(), Remove: f.master.name()})
	f.AfterFunc(delay, func() { f.hang(victims...) })
	for _, workload := range []func(*episode){raceWorkload, renewingRace, pairRace} {
		f.AfterFunc(delay-f.between(0, 20), func() { f.begin(workload) })
	}
}

func (f *oneFault) hang(victims ...int) {
	f.hanging = victims
	f.stallMasters(f.length, victims...)
}
