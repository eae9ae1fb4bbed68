package masters

import (
	"time"
)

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
