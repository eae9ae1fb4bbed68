package masters

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/admission"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keystore"
	"redlock-proxy/redlock/register"
)

// This file runs the simulation with large values. The thresholds shrink to a few bytes, and
// tokens get lengths on both sides of them.

// largeSeeds is the first seed whose schedule has large values, in every simulation.
const largeSeeds = 1_000_000_000_000_000_000

// sizesOf returns the thresholds of a schedule. With the smallest, every group of the register is large.
func sizesOf(seed uint64) admission.Sizes {
	if seed < largeSeeds {
		return admission.DefaultSizes()
	}
	large := []int{8, 32, 64}[seed/4%3]
	return admission.Sizes{Large: large, Huge: 8 * large, Budget: 128 * large}
}

func (s *sim) hasLargeValues() bool { return s.sizes != admission.DefaultSizes() }

// sized pads a token. A master shows a large value to a call whose token is equally long, so the lengths vary.
func (s *sim) sized(token string) string {
	if !s.hasLargeValues() {
		return token
	}
	large := s.sizes.Large
	lengths := []int{0, 0, large, large + 1, large + 1, large + 2, s.sizes.LargeGroup() + 1, s.sizes.Huge + 1}
	return token + strings.Repeat(".", max(lengths[s.rand.IntN(len(lengths))]-len(token), 0))
}

// isBrief reports whether a connection lets the masters withhold a value from a swap, which it must
// then be able to repeat.
func (s *sim) isBrief(swap *redlock.Swap) bool {
	hasRole := swap.IsAcquire() || !changes(swap, redlock.Set, redlock.Expire, redlock.Delete)
	mayLearn := swap.NeedsLook() || swap.MayShorten() || swap.Replaces()
	isBarrier, onlyCompares := mayLearn || len(swap.And) > 0, swap.HasToken && swap.Alike
	return s.hasLargeValues() && (hasRole || isBarrier || onlyCompares)
}

// newOp returns the operation that a connection starts for a swap. With large values, half of the
// releases and extends have one reply for an absent key and for another token, like the usual scripts.
func (p *simProxy) newOp(swap redlock.Swap) *redlock.Op {
	changesOnlyOwn := swap.HasToken && swap.Mine.Effect != redlock.Keep && swap.Absent.Effect == redlock.Keep
	if p.s.hasLargeValues() && changesOnlyOwn && p.s.chance(0.5) {
		swap.Alike = true
	}
	return &redlock.Op{Swap: swap, Unified: p.unified(), Brief: p.s.isBrief(&swap), MaxValue: p.s.maxValue(&swap)}
}

// maxValue lowers the limit of about half of the swaps that a command on many keys could have. It draws no
// random number, so that a seed keeps its schedule as far as possible.
func (s *sim) maxValue(swap *redlock.Swap) int32 {
	namesValue := swap.HasToken || changes(swap, redlock.Set)
	if !s.hasLargeValues() || namesValue && len(swap.And) == 0 || s.now/time.Millisecond%2 == 0 {
		return 0
	}
	return int32(s.sizes.Large / 2)
}

// fetch starts a settled operation again, which then asks for the value that it has lacked.
func (p *simProxy) fetch(op *redlock.Op) {
	p.s.note("p%d fetches %d bytes of %s", p.slot, op.Outcome.Withheld, op.Swap.Key)
	p.s.count.fetched++
	op.Brief = false
	p.quorum.Start(op, 0)
}

// do runs a task as a connection does, which starts it again with a higher limit if it is oversize.
func (p *simProxy) do(t *keystore.Task) {
	if p.s.hasLargeValues() {
		p.doWithin(t, p.s.sizes.Huge, t.Done)
	} else {
		p.keys.Do(t)
	}
}

func (p *simProxy) doWithin(t *keystore.Task, limit int, done func(keystore.Result, error)) {
	t.MaxSize, t.Done = limit, func(r keystore.Result, err error) {
		size, oversize := errors.AsType[register.OversizeError](err)
		if !oversize {
			done(r, err)
			return
		}
		p.s.note("p%d fetches %d bytes of %s from the register", p.slot, size, t.Keys)
		p.s.count.oversize++
		p.AfterFunc(p.s.between(0, 2), func() { p.doWithin(t, int(size)+p.s.sizes.Huge, done) })
	}
	p.keys.Do(t)
}

// TestSimulationOfLargeValues runs a sample of the simulations with large values.
func TestSimulationOfLargeValues(t *testing.T) {
	var total simCount
	for name, run := range map[string]keyspaceSchedule{
		"many faults":         func(seed uint64, _ rules.Off) *sim { return formatOf(seed).run(seed, func(*simConfig) {}) },
		"no fault":            oneFaultSchedule(singleFaults["none"], contendedWorkloads...),
		"hang":                oneFaultSchedule(singleFaults["hang"], contendedWorkloads...),
		"hang with consensus": consensusOnAll.oneFaultSchedule(singleFaults["hang"], raceWorkload, renewingRace, counterWorkload),
	} {
		t.Run(name, func(t *testing.T) {
			c := runSchedules(t, max(*simSchedules/50, 6), func(seed uint64) *sim { return run(largeSeeds+seed, rules.Off{}) })
			total.add(&c)
		})
	}
	if counts := []int{total.withheld, total.fetched, total.oversize}; *simSeed == 0 && !t.Failed() && slices.Contains(counts, 0) {
		t.Errorf("got %v withheld values, repeated swaps and repeated tasks, want some of each", counts)
	}
}

// Only the slowest master has the orphan, so a cleanup hears of it after it has decided.
func TestSimulatedLargeOrphanInALateAnswer(t *testing.T) {
	checkSeeds(t, 1, keyspaceScene(func(e *episode) {
		p := e.proxies[0]
		e.healthyFrom = millis(e.roundsMs(12))
		e.plantOrphan(0, strings.Repeat("x", e.sizes.LargeGroup()+1))
		p.links[0].detour = millis(10)
		p.keys.Tidy([]byte(e.key))
		e.verify = func() {
			if held := e.masters[0].held(e.key); held.Kind == redlock.Text || held.Frozen != nil {
				e.fault("the orphan is still there")
			}
		}
	}))
}

// The lock changes hands while m0 stalls. The handoff must remove the old grant, whose token m0 withholds.
func TestSimulatedHandoffOfALargeLock(t *testing.T) {
	play(t, 1, func(c *simConfig) {
		c.stage(func(s *sim) {
			s.lasts(s.roundsMs(4))
			s.succeeds(0, 0, "the first acquire", s.acquire("a"))
			s.at(10, func() { s.stallMasters(s.longStall(), 0) })
			s.succeeds(20, 0, "the release", s.release("a"))
			s.succeeds(30, 0, "the second acquire", s.acquire("bb"))
			s.AfterFunc(s.longStall()+millis(20), func() {
				if !s.masters[0].holds("bb") {
					s.fault("m0 lacks the new grant")
				}
			})
		})
		c.unique, c.allLarge = false, true
		c.off.Released = true // so that the release itself is not sent again
	})
}
