package masters

import (
	"fmt"
	"math"
	"testing"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/keystore"
)

// This file has the scenes in which a write that has taken effect must not run again in the register.

// setSwap is a SET without a TTL.
func setSwap(key, value string) redlock.Swap {
	set := redlock.Leaf{Effect: redlock.Set, Value: []byte(value), TTL: redlock.Forever}
	return redlock.Swap{Key: []byte(key), Absent: set, Other: set}
}

// freezeEverywhere freezes the episode's key, as a proxy does that dies after its Prepare.
func (e *episode) freezeEverywhere() {
	for master := range e.cfg.masters {
		e.freezeOn(master)
	}
}

// readAndThen sends a write of "a" through proxy 0, whose value a client of proxy 1 reads. It calls then
// once the write has its reply, or between its rollback and its second run.
func (e *episode) readAndThen(write redlock.Swap, then func()) {
	replied, read := false, false
	e.on(0).swap("write", write, func(redlock.Outcome, bool) { replied = true })
	e.at(5, func() { e.on(1).get(e.key, func(value string) { read = value == "a" }) })
	e.cfg.length = e.healthyFrom // the end of the poll
	e.once(func() bool { return replied || e.count.handovers > 0 }, func() {
		if !read {
			e.fault("the scene did not run as staged: the first value was not read")
		}
		e.proxies[0].pause(millis(100))
		e.at(5, then)
	})
}

// overwriteAfterRead has the reader of a SET's value write its own, which must stay.
func (e *episode) overwriteAfterRead() {
	e.readAndThen(setSwap(e.key, "a"), func() { e.on(1).mustApply(0, setSwap(e.key, "b")) })
	e.verify = func() { e.want("b") }
}

// lateLockWithoutTTL has the votes for a SETNX come late, after a freeze. No rival may get the lock.
func lateLockWithoutTTL(e *episode) {
	setnx := lockSwap(e.key, "a")
	setnx.Absent.TTL = redlock.Forever
	e.delayAnswers(0, 300, 0, 1, 2)
	e.readAndThen(setnx, func() { e.on(1).swap("rival", lockSwap(e.key, "b"), func(redlock.Outcome, bool) {}) })
	e.at(50, e.freezeEverywhere)
	e.verify = func() { e.want("a") }
}

// undecidedSet has the votes miss the round's deadline, and the renewal meet a freeze.
func undecidedSet(e *episode) {
	e.delayAnswers(0, 1000, 0, 1, 2)
	e.overwriteAfterRead()
	e.at(500, e.freezeEverywhere)
}

// setInSplitVote has a write get m0 and m2, but its proxy does not hear m2, and finds a rival on m1.
func setInSplitVote(e *episode) {
	e.masters[1].set(e.key, []byte("rival"), 5000)
	e.delayAnswers(0, 20, 0, 1)
	e.delayAnswers(0, 1000, 2)
	e.overwriteAfterRead()
}

func TestSimulatedWriteWithoutATTLRunsOnce(t *testing.T) {
	for name, tt := range map[string]struct {
		scene func(*episode)
		off   rules.Off
	}{
		"late":       {lateLockWithoutTTL, rules.Off{Endless: true}},
		"undecided":  {undecidedSet, rules.Off{Unconditional: true}},
		"split vote": {setInSplitVote, rules.Off{Unconditional: true}},
	} {
		t.Run(name, func(t *testing.T) {
			run := pinScene(tt.scene)
			checkSeeds(t, 4, run)
			firstViolation(t, func(seed uint64) *sim { return run(seed, tt.off) })
		})
	}
}

// retiming is a scene in which a script changes a lock's TTL by some time, and a freeze interrupts its swap.
type retiming struct {
	by       int64          // milliseconds
	disturb  func(*episode) // runs just before the swap is sent
	succeeds bool
}

const retimedTTL = 100_000

func (c retiming) play(e *episode) {
	e.take(retimedTTL, func() {
		e.at(10, func() {
			e.swap("PTTL", redlock.Swap{Key: []byte(e.key), Timed: true}, func(out redlock.Outcome, _ bool) {
				c.disturb(e)
				c.change(e, out.State)
			})
		})
	})
}

// change sends the swap, and runs the whole script again after a handover, as a connection does.
func (c retiming) change(e *episode, seen redlock.State) {
	p, swap := e.proxies[0], extendSwap(e.key, "a")
	swap.ID, swap.TTLAtMost, swap.Mine.TTL = seen.ID, seen.Longest, seen.TTL+c.by
	swap.Other.Effect = redlock.Learn
	e.pending++
	p.quorum.Start(&redlock.Op{Swap: swap, Unified: true, Done: func(op *redlock.Op) {
		if p.quorum.Settle(op); op.Outcome.Handover == nil {
			e.fault("the scene did not run as staged: got %+v, want a handover", op.Outcome)
			return
		}
		script := keystore.HandoverTask(&swap, op.Outcome.Handover)
		script.Run = func(keys *keyspace.Keys) any {
			_, left := keys.Lifetime([]byte(e.key))
			return scriptTask(fmt.Sprint("PEXPIRE ", e.key, " ", left+c.by)).Run(keys)
		}
		p.deliver(script, func(_ keystore.Result, err error) {
			e.pending--
			c.check(e, err)
		})
	}}, 0)
}

func (c retiming) check(e *episode, err error) {
	e.on(1).script([]string{"PTTL " + e.key}, func(replies []keyspace.Reply, ok bool) {
		if !ok {
			e.fault("PTTL failed")
			return
		}
		times := math.Round(float64(replies[0].Int-retimedTTL) / float64(c.by))
		if times != 1 || (err == nil) != c.succeeds {
			e.fault("the TTL was changed %v times, with the error %v; want once, and success = %v", times, err, c.succeeds)
		}
	})
}

// freezeBetweenMasters lets the swap change m0, and find m1 frozen. m2 is down.
func freezeBetweenMasters(e *episode) {
	e.masters[2].vanish()
	e.freezeOn(1)
}

// freezeBesideSilentMaster leaves it unknown whether m2 has executed the swap.
func freezeBesideSilentMaster(e *episode) {
	e.freezeEverywhere()
	e.block(0, 2, 500)
}

func TestSimulatedTTLIsChangedOnce(t *testing.T) {
	for name, c := range map[string]retiming{
		"extended on one master": {by: 40_000, disturb: freezeBetweenMasters},
		"frozen before":          {by: 40_000, disturb: (*episode).freezeEverywhere, succeeds: true},
		"one master is silent":   {by: 40_000, disturb: freezeBesideSilentMaster, succeeds: true},
	} {
		t.Run(name, func(t *testing.T) {
			run := keyspaceScene(c.play)
			if checkSeeds(t, 4, run); !c.succeeds {
				firstViolation(t, func(seed uint64) *sim { return run(seed, rules.Off{Retimed: true}) })
			}
		})
	}
}
