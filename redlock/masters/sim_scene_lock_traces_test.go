package masters

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
)

// This file has the scenes of the traces that deletes leave: see redlock/trace.go. Proxy 0 stores a
// code, and so has its hint.

// stageTraces stages a scene with four proxies. Traces need grant IDs.
func (c *simConfig) stageTraces(scene func(*sim)) {
	c.stage(scene)
	c.proxies, c.unique = 4, false
}

// deleteReply is what the client of a delete is told.
type deleteReply string

const (
	answersOne  deleteReply = "1"
	answersZero deleteReply = "0"
	answersErr  deleteReply = "an error"
)

func deleteReplyOf(out *redlock.Outcome) deleteReply {
	switch {
	case out.Err != nil:
		return answersErr
	case out.Applied:
		return answersOne
	}
	return answersZero
}

// deletes sends a delete, and checks that it gets this reply before the scene ends.
func (s *sim) deletes(ms, proxy int, command redeemCommand, want deleteReply) {
	got := deleteReply("nothing")
	s.ask(millis(ms), proxy, command.swap(string(simKey)), func(out *redlock.Outcome) { got = deleteReplyOf(out) })
	s.AfterFunc(s.cfg.length-s.now, func() {
		if got != want {
			s.fault("the %s through p%d answered %s, want %s", command, proxy, got, want)
		}
	})
}

func (s *sim) storeCode() { s.succeeds(0, 0, "the SET", storeSwap(string(simKey))) }

// storeBareCode keeps the code off m2, which has a rival's copy.
func (s *sim) storeBareCode() {
	s.masters[2].plant("rival")
	s.storeCode()
}

// racer is a delete that reads the code before any rival deletes it.
type racer struct {
	proxy   int
	sends   int   // when it sends its delete, from 20 on; an earlier one has a higher rank
	reaches []int // when that reaches each master; 0 for at once
	want    deleteReply
}

func (s *sim) race(racers ...racer) {
	for _, r := range racers {
		s.raceWith(byDel, r)
	}
}

func (s *sim) raceWith(command redeemCommand, r racer) {
	s.deletes(10, r.proxy, command, r.want)
	s.delayRacer(r)
}

// delayRacer applies the times of a racer to the delete that its proxy gets after 10 ms.
func (s *sim) delayRacer(r racer) {
	s.at(9, func() {
		for master := range s.masters {
			s.delayAnswers(r.proxy, r.sends-9, master)
		}
	})
	s.at(r.sends-1, func() {
		for master, ms := range r.reaches {
			s.block(r.proxy, master, max(ms-(r.sends-1), 0))
		}
	})
}

// ordinaryRelease releases a lock that one master lacks. That takes one round, and marks no range.
func ordinaryRelease(s *sim) {
	s.storeBareCode()
	s.at(10, func() {
		rounds := &s.proxies[0].quorum.Stats.Rounds
		before := rounds.Load()
		s.deletes(0, 0, byScript, answersOne)
		s.at(500, func() {
			if n := rounds.Load() - before; n != 1 {
				s.fault("the release took %d rounds", n)
			}
			s.wantOneWritePerMaster()
		})
	})
}

func (s *sim) wantOneWritePerMaster() {
	for _, log := range s.end.grants {
		if log.askedAgain != 0 {
			s.fault("the release was sent again to the masters %b", log.askedAgain)
		}
	}
	for _, m := range s.masters {
		if n := len(m.storedTraces()); n != 1 {
			s.fault("m%d has %d traces, want 1", m.index, n)
		}
		for name := range m.traces {
			if m.traces.isMarked(m.wall(), name) {
				s.fault("the release has marked its range on m%d", m.index)
			}
		}
	}
}

// storedTraces returns all that the master has written. A scene must delete only one grant.
func (m *simMaster) storedTraces() (traces []storedTrace) {
	for _, ofGrant := range m.traces {
		traces = append(traces, ofGrant...)
	}
	return traces
}

// bareCodeIsShared has two deletes remove one copy each. The first to ask m2 wins.
func bareCodeIsShared(s *sim) {
	s.storeBareCode()
	s.race(
		racer{1, 20, []int{0, 30, 0}, answersOne},
		racer{2, 22, []int{60, 0, 60}, answersZero},
	)
}

// bareReleaseBesideHungMaster removes one copy, while the master with the other hangs.
func bareReleaseBesideHungMaster(s *sim) {
	s.lasts(5000)
	s.storeBareCode()
	s.at(10, func() { s.stallMasters(millis(never), 1) })
	s.deletes(20, 0, byScript, answersOne)
}

// laterDeleteHasQuorum has the delete of the higher rank remove only one copy.
func laterDeleteHasQuorum(s *sim) {
	s.lasts(5000)
	s.storeCode()
	s.race(
		racer{1, 20, []int{0, 30, 30}, answersZero},
		racer{2, 22, []int{30, 0, 0}, answersOne},
	)
}

// threeWayTie has each of three deletes remove one copy. The first of the proxies sends first.
func threeWayTie(winner int, proxies ...int) func(*sim) {
	return func(s *sim) {
		s.lasts(5000)
		s.storeCode()
		for master, proxy := range proxies {
			r := racer{proxy, 20 + 2*master, []int{30, 30, 30}, answersZero}
			if r.reaches[master] = 0; proxy == winner {
				r.want = answersOne
			}
			s.race(r)
		}
	}
}

// quorumIsUnheard has a delete remove two copies, and lose one of the answers. Its rival has the
// higher rank, but sees that quorum and answers 0. So the delete must not answer 0 too.
func quorumIsUnheard(s *sim) {
	s.lasts(5000)
	s.storeCode()
	s.race(
		racer{1, 20, []int{0, 30, 30}, answersZero},
		racer{2, 22, []int{30, 0, 0}, answersErr},
	)
	s.at(21, func() { s.delayAnswers(2, never, 2) })
	s.at(25, func() { s.cut(2, 2, never) })
}

// heirGivesWayToo is a tie of three. Proxy 3 does not reach m0, so it gives its trace to proxy 2, which
// gives way to proxy 1. Proxy 1 asks between the two, when a quorum of traces names proxy 2.
func heirGivesWayToo(s *sim) {
	s.lasts(5000)
	s.storeCode()
	s.race(
		racer{1, 20, []int{0, 150, 150}, answersOne},
		racer{2, 22, []int{30, 0, 30}, answersZero},
		racer{3, 24, []int{0, 70, 0}, answersZero},
	)
	s.at(15, func() { s.cut(3, 0, never) })
	s.once(func() bool { return s.isSending(2, 1, redlock.GiveTrace) }, func() { s.holdUp(2, 1, 300) })
}

// isSending reports whether an operation on a trace is unanswered on a link.
func (s *sim) isSending(proxy, master int, op redlock.TraceOp) bool {
	return slices.ContainsFunc(s.proxies[proxy].links[master].waiting, func(g *simMessage) bool {
		return g.call != nil && g.call.TraceOp == op
	})
}

// holdUp delays the calls on a link, including those that are already on their way.
func (s *sim) holdUp(proxy, master, ms int) { s.proxies[proxy].links[master].busy = s.now + millis(ms) }

// askPrecedesCopy has a delete take m2 before the SET arrives there. Its rival then removes that copy
// and another, which must not count as a quorum.
func askPrecedesCopy(s *sim) {
	s.block(0, 2, 100)
	s.storeCode()
	s.race(
		racer{1, 20, []int{0, 30, 0}, answersOne},
		racer{2, 22, []int{120, 0, 120}, answersZero},
	)
}

// oldProxyRemovesQuorum leaves one copy to a delete, which then gets all traces.
func oldProxyRemovesQuorum(s *sim) {
	s.storeCode()
	s.race(
		racer{1, 22, []int{30, 30, 0}, answersZero},
		racer{3, 20, []int{0, 0, 30}, answersOne},
	)
}

// oldProxyLeavesTwoCopies has two deletes race for what is left of five copies. Proxy 2 takes m0, and
// proxy 1 gets a quorum of traces with its last answer.
func oldProxyLeavesTwoCopies(s *sim) {
	s.storeCode()
	s.race(
		racer{1, 22, []int{50, 50, 50, 0, 50}, answersZero},
		racer{2, 22, []int{30, 30, 30, 30, 0}, answersZero},
		racer{3, 20, []int{0, 0, 0, 30, 30}, answersOne},
	)
	s.at(33, func() { s.block(2, 1, 200); s.block(2, 2, 200) })
	s.at(53, func() { s.block(1, 2, 30) })
}

// besideOldProxy replaces proxy 3 with one that leaves no traces, and then starts a scene.
func besideOldProxy(scene func(*sim)) func(*sim) {
	return func(s *sim) {
		off := s.cfg.off
		s.proxies[3].die()
		s.cfg.off = rules.Off{Traced: true}
		s.proxies[3] = newSimProxy(s, 3)
		s.cfg.off = off
		s.proxies[3].Open()
		s.at(100, func() { scene(s) })
	}
}

func TestSimulatedTracesDecideRaces(t *testing.T) {
	catches(t, map[string]func(*simConfig){
		"first try asks":            func(c *simConfig) { c.stageTraces(ordinaryRelease); c.off.FirstTry = true },
		"minority does not ask":     func(c *simConfig) { c.stageTraces(bareCodeIsShared); c.off.Asked = true },
		"asks only at the deadline": func(c *simConfig) { c.stageTraces(bareReleaseBesideHungMaster); c.off.Recheck = true },
		"minority of traces wins":   func(c *simConfig) { c.stageTraces(threeWayTie(1, 1, 2, 3)); c.off.Majority = true },
		"rival's quorum ignored":    func(c *simConfig) { c.stageTraces(laterDeleteHasQuorum); c.off.Beaten = true },
		"traces not handed over":    func(c *simConfig) { c.stageTraces(threeWayTie(1, 1, 2, 3)); c.off.GiveWay = true },
		"hint has an ordinary rank": func(c *simConfig) { c.stageTraces(threeWayTie(1, 0, 1, 2)); c.off.HintLowest = true },
		"possible quorum gives way": func(c *simConfig) { c.stageTraces(quorumIsUnheard); c.off.Stays = true },
		"given traces prove a win":  func(c *simConfig) { c.stageTraces(heirGivesWayToo); c.off.Original = true },
		"ask does not mark":         func(c *simConfig) { c.stageTraces(askPrecedesCopy); c.skip.traces.mark = true },
		"no fallback beside 0.12.0": func(c *simConfig) { c.stageTraces(besideOldProxy(oldProxyRemovesQuorum)); c.off.Fallback = true },
		"no fallback in a race beside 0.12.0": func(c *simConfig) {
			c.stageTraces(besideOldProxy(oldProxyLeavesTwoCopies))
			c.masters, c.off.Fallback = 5, true
		},
	})
}

// takenMasterIsCutOff has a delete remove one copy and take m2, which it can no longer reach when it asks
// again. Its rival has seen that quorum and answered 0, so it must not give way.
func takenMasterIsCutOff(s *sim) {
	s.lasts(5000)
	s.storeBareCode()
	s.race(
		racer{1, 20, []int{30, 0, 60}, answersZero},
		racer{2, 22, []int{0, 150, 0}, answersErr},
	)
	s.at(55, func() { s.cut(2, 2, never) })
}

func TestSimulatedDeleteRemembersTheMastersThatItHasTaken(t *testing.T) {
	play(t, 4, func(c *simConfig) { c.stageTraces(takenMasterIsCutOff) })
}

// In these scenes a script on two keys races with a DEL of the code.

func (s *sim) storeSecondKey() (key []byte) {
	swap := storeSwap(secondKeyOf(string(simKey)))
	s.succeeds(0, 0, "the SET of the second key", swap)
	return swap.Key
}

// scriptWinsWithOneCopy has the script take effect only on m0, and win by its trace on m2.
func scriptWinsWithOneCopy(s *sim) {
	s.storeBareCode()
	second := s.storeSecondKey()
	s.raceWith(byScriptOnBoth, racer{1, 20, []int{0, 30, 0}, answersOne})
	s.race(racer{2, 22, []int{90, 0, 90}, answersZero})
	s.at(200, func() {
		if n := s.copiesOf(second, codeValue); n > 0 {
			s.fault("%d masters still have the second key", n)
		}
	})
}

// conditionHoldsOnOneMaster is such a race while a quorum has a key that must be absent.
func conditionHoldsOnOneMaster(s *sim) {
	s.lasts(5000)
	s.storeBareCode()
	s.at(15, func() {
		s.cut(0, 0, never)
		s.storeSecondKey()
	})
	s.raceWith(byScriptIfAbsent, racer{1, 20, []int{0, 30, 0}, answersErr})
	s.race(racer{2, 22, []int{90, 0, 90}, answersZero})
}

// scriptLosesWithOneCopy has the script take effect only on m0. Its reply must show what the others hold.
func scriptLosesWithOneCopy(s *sim) {
	s.storeBareCode()
	s.storeSecondKey()
	s.race(racer{2, 22, []int{30, 0, 0}, answersOne})
	s.delayRacer(racer{proxy: 1, sends: 20, reaches: []int{0, 90, 90}})
	s.ask(millis(10), 1, byScriptOnBoth.swap(string(simKey)), func(out *redlock.Outcome) {
		showsSecondKey := len(out.Parts) == 1 && string(out.Parts[0].Value) == codeValue
		if deleteReplyOf(out) != answersZero || !showsSecondKey {
			s.fault("the script got %+v, want 0 and the second key's value", out)
		}
	})
}

func TestSimulatedTracesOfSeveralKeys(t *testing.T) {
	catches(t, map[string]func(*simConfig){
		"no trace":            func(c *simConfig) { c.stageTraces(scriptWinsWithOneCopy); c.off.TracedSeveral = true },
		"second key stays":    func(c *simConfig) { c.stageTraces(scriptWinsWithOneCopy); c.off.Remaining = true },
		"condition ignored":   func(c *simConfig) { c.stageTraces(conditionHoldsOnOneMaster); c.off.Remaining = true },
		"loser does not read": func(c *simConfig) { c.stageTraces(scriptLosesWithOneCopy); c.off.Conceded = true },
	})
}

// keysOnDifferentQuorums has only m1 hold both keys of a script that has no rival.
func keysOnDifferentQuorums(s *sim) {
	s.storeBareCode()
	s.masters[0].set(secondKeyOf(string(simKey)), []byte("rival"), lastTTL)
	second := s.storeSecondKey()
	s.deletes(10, 1, byScriptOnBoth, answersOne)
	s.at(200, func() {
		if n := s.copiesOf(simKey, codeValue) + s.copiesOf(second, codeValue); n > 0 {
			s.fault("%d copies are left", n)
		}
	})
}

func TestSimulatedReleaseOfKeysOnDifferentQuorums(t *testing.T) {
	play(t, 4, func(c *simConfig) { c.stageTraces(keysOnDifferentQuorums) })
}

// freezeCode freezes the code on some masters before the deletes of a race arrive.
func (s *sim) freezeCode(masters ...int) {
	s.at(15, func() {
		for _, master := range masters {
			newEpisode(s).freezeOn(master)
		}
	})
}

// scriptFindsOnlyFreezes has a DEL remove the code on a quorum. A script that has read it before finds
// nothing but frozen keys, so it must not presume that it has released them.
func scriptFindsOnlyFreezes(s *sim) {
	s.storeCode()
	s.storeSecondKey()
	s.race(racer{2, 20, nil, answersOne})
	s.raceWith(byScriptOnBoth, racer{1, 22, []int{40, 40, 40}, answersZero})
	s.freezeCode(0, 1, 2)
}

func TestSimulatedScriptWithoutEffectRunsInTheRegister(t *testing.T) {
	play(t, 4, func(c *simConfig) { c.stageTraces(scriptFindsOnlyFreezes) })
}

// Two scripts find the code frozen on both masters that are up. Each may have had the third one's copy.
func TestSimulatedPresumedRelease(t *testing.T) {
	s := runSeed(1, func(c *simConfig) {
		c.stageTraces(func(s *sim) {
			s.storeCode()
			s.storeSecondKey()
			s.at(5, s.masters[2].vanish)
			s.freezeCode(0, 1)
			s.raceWith(byScriptOnBoth, racer{1, 20, nil, answersOne})
			s.raceWith(byScriptOnBoth, racer{2, 20, nil, answersOne})
		})
	})
	if len(s.faults) > 0 {
		t.Errorf("%s; if %q is fixed, delete it", s.faults[0], expected.PresumedRelease)
	}
}

// In these scenes proxy 0 copies the code to m2, and a release through proxy 1 overtakes that copy.

// releaseOvertakesCopy waits until the copy is sent, and holds it up for 30 ms.
func (s *sim) releaseOvertakesCopy() {
	link, m, sent := s.proxies[0].links[2], s.masters[2], false
	link.detour = millis(1) // so that the scene sees the call on its way
	isCopy := func(g *simMessage) bool { return g.call != nil && g.call.Probation > 0 }
	s.once(func() bool { return slices.ContainsFunc(link.waiting, isCopy) }, func() {
		sent = true
		s.holdUp(0, 2, 30)
		s.deletes(0, 1, byScript, answersOne)
		s.once(func() bool { return m.holds(codeValue) }, func() { s.fault("m2 has stored a copy after the release") })
	})
	s.AfterFunc(s.cfg.length-s.now, func() {
		if !sent {
			s.fault("no copy was sent")
		}
	})
}

func traceMeetsCompletion(s *sim) {
	s.storeBareCode()
	s.at(20, s.masters[2].miss)
	s.at(20, s.releaseOvertakesCopy)
}

// traceMeetsHandoff has the SET reach m2 after its deadline.
func traceMeetsHandoff(s *sim) {
	s.holdUp(0, 2, s.lateMs())
	s.storeCode()
	s.releaseOvertakesCopy()
}

// traceMeetsRepair has m2 miss the SET while proxy 0 has no connection to it.
func traceMeetsRepair(s *sim) {
	s.lasts(5000)
	s.cut(0, 2, 100)
	s.storeCode()
	s.releaseOvertakesCopy()
}

// repairBesideLastingTrace has a release reach only m2, and fail with its proxy. The lock is still held,
// so repair must copy it to m2 once the trace there is no longer recent.
func repairBesideLastingTrace(s *sim) {
	s.lasts(30_000)
	s.storeCode()
	s.at(10, func() { s.cut(0, 0, never); s.cut(0, 1, never) })
	s.try(20, 0, s.release(codeValue))
	s.at(25, s.proxies[0].die)
	s.at(30, func() { s.wantTraceLifetime(2, redlock.LongTrace) })
	s.at(7000, func() { s.succeeds(0, 1, "the extend", s.extend(codeValue)) })
	s.at(20_000, func() {
		if !s.masters[2].holds(codeValue) {
			s.fault("repair has not copied the lock to m2")
		}
	})
}

func TestSimulatedTracesRefuseLateCopies(t *testing.T) {
	catches(t, map[string]func(*simConfig){
		"copy from completion":  func(c *simConfig) { c.stageTraces(traceMeetsCompletion); c.off.Heeded = true },
		"copy from handoff":     func(c *simConfig) { c.stageTraces(traceMeetsHandoff); c.off.Heeded = true },
		"copy from repair":      func(c *simConfig) { c.stageTraces(traceMeetsRepair); c.off.Heeded = true },
		"lasting trace refuses": func(c *simConfig) { c.stageTraces(repairBesideLastingTrace); c.skip.traces.recent = true },
	})
}

// In these scenes a trace must outlive the time in which it is recent.

// redeemsAgainLater sends a second delete through a proxy that sees the copy on m1, and lacks the vote
// of m0. The first proxy has died, so it repairs nothing.
func (s *sim) redeemsAgainLater(firstDies int) {
	s.lasts(12_000)
	s.cut(1, 0, never)
	s.cut(2, 1, never)
	s.cut(3, 1, never)
	s.at(firstDies, s.proxies[0].die)
	s.ask(millis(7000), 1, s.release(codeValue), func(out *redlock.Outcome) {
		if deleteReplyOf(out) == answersOne {
			s.fault("the code was redeemed again")
		}
	})
}

// deleteMissesUnreachableMaster has the proxy die before any answer, so only the delete itself can
// have written the lasting trace.
func deleteMissesUnreachableMaster(s *sim) {
	s.storeCode()
	s.at(10, func() { s.cut(0, 1, never); s.delayAnswers(0, never, 0, 2) })
	s.try(20, 0, s.release(codeValue))
	s.redeemsAgainLater(30)
}

func deleteLosesCall(s *sim) {
	s.storeCode()
	s.at(10, func() { s.block(0, 1, never) })
	s.redeemsAgainLater(200)
	s.deletes(20, 0, byScript, answersOne)
	s.at(100, func() { s.cut(0, 1, never) })
}

// rivalAsksLate has proxy 1 remove one copy, and pause for longer than a trace is recent. Its timeout
// lets it ask afterwards.
func rivalAsksLate(s *sim) {
	s.lasts(15_000)
	s.storeCode()
	s.at(10, func() { s.delayAnswers(1, 10, 0, 1, 2) })
	s.deletes(11, 1, byScript, answersZero)
	s.at(19, func() { s.block(1, 0, 10); s.block(1, 1, 10) })
	s.deletes(24, 0, byScript, answersOne)
	s.at(27, func() { s.proxies[1].pause(7 * time.Second) })
}

func TestSimulatedTracesLast(t *testing.T) {
	const long = 10 * time.Second
	catches(t, map[string]func(*simConfig){
		"master is unreachable": func(c *simConfig) { c.stageTraces(deleteMissesUnreachableMaster); c.off.Lasting = true },
		"call is lost":          func(c *simConfig) { c.stageTraces(deleteLosesCall); c.off.Lasting = true },
		"long timeout": func(c *simConfig) {
			c.stageTraces(rivalAsksLate)
			c.timeouts, c.off.Outlasting = simTimeouts{long}, true
		},
		"long timeout of the rival": func(c *simConfig) {
			c.stageTraces(rivalAsksLate)
			c.timeouts, c.off.Outlasting = simTimeouts{0, long, 0, 0}, true
		},
	})
}

// These scenes test the limits of lasting traces. Package redlock tests the budget, and the TTL of a hint.

// wantTraceLifetime checks for how long a master keeps the trace. 0 means only while it is recent.
func (s *sim) wantTraceLifetime(master int, want time.Duration) {
	traces, got := s.masters[master].storedTraces(), time.Duration(0)
	for _, x := range traces {
		if x.end > x.recent {
			got = max(got, millis(int(x.end-x.written)))
		}
	}
	if len(traces) == 0 || got != want {
		s.fault("m%d has %d traces, which last for %v; want %v", master, len(traces), got, want)
	}
}

// deleteBesideDeadMaster deletes a code that all masters have stored. Its first round reads the TTL.
func deleteBesideDeadMaster(ttl int64, command redeemCommand, want time.Duration) func(*sim) {
	return func(s *sim) {
		store := s.acquire(codeValue)
		store.Absent.TTL = ttl
		s.succeeds(0, 0, "the SET", store)
		s.at(10, s.masters[2].vanish)
		s.deletes(20, 1, command, answersOne)
		s.at(1000, func() { s.wantTraceLifetime(0, want) })
	}
}

func TestSimulatedTraceLifetimeFollowsTheTTL(t *testing.T) {
	for ttl, want := range map[int64]time.Duration{58_000: redlock.BriefTrace, 62_000: redlock.LongTrace, redlock.Forever: redlock.LongTrace} {
		for _, command := range []redeemCommand{byScript, byDel, byScriptIfAbsent} {
			t.Run(fmt.Sprintf("TTL %d, %s", ttl, command), func(t *testing.T) {
				play(t, 2, func(c *simConfig) { c.stageTraces(deleteBesideDeadMaster(ttl, command, want)) })
			})
		}
	}
}

// grantInOutage stores a code through proxy 0 while it does not reach m2, and deletes it a second later.
// The outage ends after so many milliseconds, and another fault may begin before the delete.
func grantInOutage(outage, deleter int, fault func(*sim), want time.Duration) func(*sim) {
	return func(s *sim) {
		s.cut(0, 2, outage)
		s.try(0, 0, lockSwap("other", "a")) // a refused call shows the outage
		s.at(10, s.storeCode)
		s.at(900, func() { fault(s) })
		s.deletes(1000, deleter, byScript, answersOne)
		s.at(1900, func() { s.wantTraceLifetime(0, want) })
	}
}

func TestSimulatedGrantInAnOutageNeedsNoLastingTrace(t *testing.T) {
	loses := func(master int) func(*sim) { return func(s *sim) { s.masters[master].vanish() } }
	for name, scene := range map[string]func(*sim){
		"same outage":           grantInOutage(never, 0, loses(2), 0),
		"master fails again":    grantInOutage(100, 0, loses(2), redlock.LongTrace),
		"another master fails":  grantInOutage(never, 0, loses(3), redlock.LongTrace),
		"another proxy deletes": grantInOutage(never, 1, loses(2), redlock.LongTrace),
	} {
		t.Run(name, func(t *testing.T) {
			play(t, 4, func(c *simConfig) { c.stageTraces(scene); c.masters = 5 })
		})
	}
}
