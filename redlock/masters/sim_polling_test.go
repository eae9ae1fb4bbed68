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
)

// This file checks that a lock with the shortest TTL of the guarantee survives its pollers.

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
