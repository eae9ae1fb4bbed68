package masters

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keystore"
	"redlock-proxy/redlock/masters/internal/codec"
)

// This file checks the guarantee of --consensus-keys in the single-fault simulation. Every finding is a
// violation, except the failure of a command that was in flight on a failing proxy.

// consensusWorkloads includes a polled lock whose TTL exceeds the shortest safe one by extraTTL.
func consensusWorkloads(extraTTL time.Duration) []func(*episode) {
	shortLease := func(e *episode) { newPolledLease(e, e.safeTTL()+extraTTL).start() }
	locks := recorded(raceWorkload, pipelinedRace, renewingRace, impatientRace, pairRace, transactionRace, lockWorkload,
		pairWorkload, constantTokenRace, deletingRace, cacheLockRace, racingDeletes, shortLease)
	return append(locks, fencedLocks, counterWorkload, exchangeWorkload, transferWorkload, tokenWorkload)
}

func TestSimulationOfOneFaultWithConsensus(t *testing.T) {
	consensusOnAll.checkSingleFaults(t, *simSchedules/100, func(fault string) []func(*episode) {
		if fault == "replace hang" { // no majority votes for about a second
			return consensusWorkloads(2 * time.Second)
		}
		return consensusWorkloads(0)
	})
}

// racingDeletes has clients acquire, read and delete one lock, whoever holds it. Only its history is checked.
func racingDeletes(e *episode) {
	key := []byte(e.key)
	e.clients(3, 6, func(next func()) {
		swaps := []redlock.Swap{lockSwap(e.key, e.freshToken()), {Key: key, Shows: true}, {Key: key, Other: redlock.Leaf{Effect: redlock.Delete}}}
		i := e.rand.IntN(len(swaps))
		e.swap([]string{"acquire", "GET", "DEL"}[i], swaps[i], func(redlock.Outcome, bool) { next() })
	})
	e.verify = func() { e.get(e.key, func(string) {}) }
}

// lockAndFence is REDLOCK LOCK on a consensus key. The fencing token is 0 after a denial or an error.
func (e *episode) lockAndFence(token string, then func(fence int64)) {
	var fence int64
	p, done := e.request("acquire "+token, func(bool) { then(fence) })
	if p == nil {
		return
	}
	swap := lockSwap(e.key, token)
	t := keystore.HandoverTask(&swap, new(redlock.Handover))
	t.Fences = true
	p.deliver(p.caller().owns(t), func(r keystore.Result, err error) {
		if err != nil || !r.Changed {
			done(nil, err)
			return
		}
		p.keys.FenceLock(swap.Key, []byte(token), r.Lock, func(n int64, err error) { fence = n; done(n, err) })
	})
}

// fencedLocks checks that each holder gets a larger fencing token than the one before.
func fencedLocks(e *episode) {
	var last int64
	e.clients(3, 4, func(next func()) {
		token := e.freshToken()
		e.lockAndFence(token, func(fence int64) {
			if fence == 0 {
				next()
				return
			}
			if fence <= last {
				e.fault("%s: the holder got the fencing token %d after %d", e.key, fence, last)
			}
			last = fence
			e.swap("release", unlockSwap(e.key, token), func(redlock.Outcome, bool) { next() })
		})
	})
	e.verify = func() { e.checkFree(e.key) }
}

// duringDraw calls f as soon as a master has issued the key's first fencing token.
func (e *episode) duringDraw(f func()) {
	e.cfg.length = e.now + time.Second
	entry := codec.FenceKeys(simQuorum, []byte(e.key))[0]
	issued := func(m *simMaster) bool { return m.store.numberAt(m.wall(), entry) != 0 }
	e.poll(10*time.Microsecond, func() bool { return slices.ContainsFunc(e.masters, issued) }, f)
}

// A client gives up its acquire, and releases the lock over another connection.
func TestSimulatedReleaseDoesNotOvertakeADraw(t *testing.T) {
	checkSeeds(t, 4, keyspaceScene(func(e *episode) {
		e.on(0).lockAndFence("a", func(int64) {})
		e.duringDraw(func() { e.proxies[0].handOver(unlockSwap(e.key, "a"), new(redlock.Handover), func(redlock.Outcome) {}) })
		e.verify = func() { e.checkFree(e.key) }
	}))
}

// Proxy 0 draws its token, and then proxy 1 grants and releases the lock before proxy 0 hears of that draw.
func drawIsOvertaken(e *episode) {
	var earlier, later int64
	e.on(0).lockAndFence("a", func(fence int64) { later = fence })
	e.duringDraw(func() { e.proxies[0].pause(millis(50)) })
	e.at(10, func() {
		e.on(1).lockAndFence("b", func(fence int64) {
			earlier = fence
			e.mustApply(0, unlockSwap(e.key, "b"))
		})
	})
	e.verify = func() {
		if later <= earlier {
			e.fault("the second holder got the fencing token %d after %d", later, earlier)
		}
	}
}

// The votes for a pipelined Redlock acquire come too late to count. A proxy with the
// flag has frozen its copies, so it cannot be renewed either.
func pipelinedAcquireIsFrozen(e *episode) {
	e.delayAnswers(0, 1100, 0, 1, 2)
	e.on(0).swap("acquire a", lockSwap(e.key, "a"), func(out redlock.Outcome, _ bool) {
		if !out.Applied {
			e.fault("the first acquire answered %+v", out)
		}
	}).Follow()
	e.at(10, func() { e.proxies[1].handOver(lockSwap(e.key, "b"), new(redlock.Handover), func(redlock.Outcome) {}) })
}

func TestSimulatedConsensusRules(t *testing.T) {
	for name, tt := range map[string]struct {
		run keyspaceSchedule
		off rules.Off
	}{
		"an overtaken draw":          {keyspaceScene(drawIsOvertaken), rules.Off{Drawn: true}},
		"a frozen pipelined acquire": {stagedFault(pipelinedAcquireIsFrozen), rules.Off{Pipelined: true}},
	} {
		t.Run(name, func(t *testing.T) {
			seed := firstViolation(t, func(seed uint64) *sim { return tt.run(seed, tt.off) })
			report(t, seed, tt.run(seed, rules.Off{}))
		})
	}
}

// The workload has no check of its own, so only its history can show that a write was applied twice.
func TestSimulatedHistoryCheckCanFail(t *testing.T) {
	run := consensusOnAll.oneFaultSchedule(singleFaults["none"], recorded(racingDeletes)...)
	seed := firstViolation(t, func(seed uint64) *sim { return run(seed, rules.Off{Found: true}) })
	report(t, seed, run(seed, rules.Off{}))
}

// This section checks that a lock with the shortest TTL of the guarantee survives its pollers.

// roundTrip returns the longest round trip between a proxy and a master.
func (f *oneFault) roundTrip() time.Duration { return 2*slices.Max(f.apart[:]) + time.Millisecond }

// polledLease is a lock that its holder renews three times per TTL, while rivals poll it through all proxies.
type polledLease struct {
	*episode
	ttl      time.Duration
	pause    time.Duration // the longest between a rival's polls
	rivals   int
	renewals int       // that are left
	holder   *simProxy // nil for a random proxy per command
	poll     func(token string) []redlock.Swap

	token string // empty once the holder has stopped
	took  []time.Duration
}

// pollKinds are the commands of one poll.
var pollKinds = []func(key, token string) []redlock.Swap{
	func(key, token string) []redlock.Swap { return []redlock.Swap{lockSwap(key, token)} },
	// Redlock libraries release a lock that they were denied.
	func(key, token string) []redlock.Swap {
		return []redlock.Swap{lockSwap(key, token), unlockSwap(key, token)}
	},
	func(key, _ string) []redlock.Swap { return []redlock.Swap{{Key: []byte(key), Shows: true}} },
}

func newPolledLease(e *episode, ttl time.Duration) *polledLease {
	kind := pollKinds[e.rand.IntN(len(pollKinds))]
	l := &polledLease{episode: e, ttl: ttl, pause: ttl / 10, rivals: 6, renewals: 4}
	l.poll = func(token string) []redlock.Swap { return kind(e.key, token) }
	if e.chance(0.5) {
		l.holder = e.pick()
	}
	return l
}

// safeTTL returns the shortest TTL that the guarantee covers.
func (e *episode) safeTTL() time.Duration {
	ttl := max(time.Second, 100*e.one.roundTrip())
	if strings.HasPrefix(e.key, "{") { // another workload's transactions may reserve its group, and their proxy may die
		ttl *= 5
	}
	return ttl
}

func (l *polledLease) start() {
	l.token = l.freshToken()
	acquire, sent := lockSwap(l.key, l.token), l.now
	acquire.Absent.TTL = l.ttl.Milliseconds()
	l.verify = func() { l.get(l.key, func(string) {}) }
	l.asHolder("acquire", acquire, func() {
		for range l.rivals {
			l.keepPolling(nil)
		}
		l.renewAfter(sent)
	})
}

// asHolder sends a command that must succeed. The holder stops if its proxy fails during the command.
func (l *polledLease) asHolder(what string, swap redlock.Swap, then func()) {
	if l.holder != nil && l.holder.failedAt == 0 {
		l.via = l.holder
	}
	sent := l.now
	var p *simProxy
	l.swap(what, swap, func(out redlock.Outcome, ok bool) {
		switch {
		case !ok || sent <= p.failedAt:
			l.token = ""
		case !out.Applied:
			l.fault("%s: the holder's %s did not find its lock after %v", l.key, what, l.now-sent)
		default:
			l.took = append(l.took, l.now-sent)
			then()
		}
	})
	p, l.via = l.last, nil
}

func (l *polledLease) renewAfter(last time.Duration) {
	l.AfterFunc(max(last+l.ttl/3-l.now, 0), func() {
		if l.renewals == 0 {
			l.asHolder("release", unlockSwap(l.key, l.token), func() { l.token = "" })
			return
		}
		l.renewals--
		extend, sent := extendSwap(l.key, l.token), l.now
		extend.Mine.TTL = l.ttl.Milliseconds()
		l.asHolder("extend", extend, func() { l.renewAfter(sent) })
	})
}

// keepPolling sends the rest of a poll, and then begins the next one.
func (l *polledLease) keepPolling(rest []redlock.Swap) {
	switch {
	case len(rest) > 0:
		l.swap("poll", rest[0], func(redlock.Outcome, bool) { l.keepPolling(rest[1:]) })
	case l.token != "":
		l.AfterFunc(time.Duration(l.rand.Int64N(int64(l.pause))), func() { l.keepPolling(l.poll(l.freshToken())) })
	}
}

// pollAround has twelve rivals poll one lock during a fault. It returns how long the holder's commands took.
func pollAround(seed uint64, fault func(*oneFault), roundTrip time.Duration) (*sim, []time.Duration) {
	f := consensusOnAll.newOneFault(seed, rules.Off{})
	for zone := range f.apart {
		f.apart[zone] = (roundTrip - time.Millisecond) / 2
	}
	var l *polledLease
	f.AfterFunc(f.begins-f.now, func() { fault(f) })
	f.AfterFunc(f.begins-f.now-f.between(0, 1000), func() {
		f.begin(func(e *episode) {
			l = newPolledLease(e, e.safeTTL())
			l.rivals, l.pause = 12, max(roundTrip<<f.rand.IntN(6), 10*time.Millisecond)
			l.start()
		})
	})
	f.runFor(f.begins - f.now)
	s := f.finish(f.cfg.length + 2*l.ttl + f.calmDown())
	return s, l.took
}

// With -v, this test prints the latencies from which the shortest safe TTL follows.
func TestSimulationOfOneFaultWithPollers(t *testing.T) {
	faults := []string{"none", "hang", "host", "zones cut", "restart empty"}
	for _, roundTrip := range []time.Duration{2 * time.Millisecond, 10 * time.Millisecond, 40 * time.Millisecond} {
		t.Run(fmt.Sprint(roundTrip), func(t *testing.T) {
			var mu sync.Mutex
			all := []time.Duration{0}
			runSchedules(t, max(*simSchedules/40, 1), func(seed uint64) *sim {
				s, took := pollAround(seed, singleFaults[faults[seed%uint64(len(faults))]], roundTrip)
				mu.Lock()
				defer mu.Unlock()
				all = append(all, took...)
				return s
			})
			slices.Sort(all)
			trips := func(percent int) float64 { return float64(all[(len(all)-1)*percent/100]) / float64(roundTrip) }
			t.Logf("round trips of %d commands of the holder: median %.1f, 99th percentile %.1f, slowest %.1f", len(all)-1, trips(50), trips(99), trips(100))
		})
	}
}
