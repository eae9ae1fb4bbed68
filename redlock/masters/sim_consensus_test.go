package masters

import (
	"slices"
	"testing"
	"time"

	"redlock-proxy/internal/keystore"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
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
	p.deliver(t, func(r keystore.Result, err error) {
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
