package masters

import (
	"slices"
	"strings"
	"testing"
	"time"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/internal/rules"
	"redlock-proxy/redlock/membership"
)

// This file recognizes and reproduces the expected failures in which a copy arrives after its release.

// releaseLog is where the release of a token without a grant ID was executed.
type releaseLog struct {
	passed    membership.Bitset
	overtaken bool // one of those masters stored the acquire afterwards
	messages  []*simMessage
}

// observeRelease follows a call on a master, for acquiredAfterRelease.
func (s *sim) observeRelease(g *simMessage, v *verdict) {
	if _, round := g.call.Round(); !round || !s.cfg.unique {
		return
	}
	table, logs := g.call.Table, s.end.releases
	if r := logs[string(table.Token)]; table.Mine.Effect == redlock.Delete {
		logs[string(table.Token)] = releaseLog{r.passed | 1<<g.link.index, r.overtaken, append(r.messages, g)}
	} else if r = logs[string(table.Absent.Value)]; table.Absent.Effect == redlock.Set && v.applied && r.passed.Has(g.link.index) {
		logs[string(table.Absent.Value)] = releaseLog{r.passed, true, r.messages}
	}
}

// acquiredAfterRelease recognizes [expected.LateAcquire] without grant IDs. No single fault may cause it.
func (s *sim) acquiredAfterRelease(token string) bool {
	r := s.end.releases[token]
	return s.one == nil && r.overtaken && countOf(r.passed) < len(s.members()) && !missedMasterWasBack(r.messages, r.passed)
}

// missedMasterWasBack reports whether a master that missed a release was back before the last answer.
// [expected.LateAcquire] does not cover that, because the proxy must repeat the release there.
func missedMasterWasBack(release []*simMessage, passed membership.Bitset) bool {
	for _, g := range release {
		for _, l := range g.link.proxy.links {
			if !passed.Has(l.index) && slices.ContainsFunc(l.regained, func(at time.Duration) bool { return g.at <= at && at < g.heardAt }) {
				return true
			}
		}
	}
	return false
}

func TestSimulatedLateAcquire(t *testing.T) {
	copies := 0
	s := runSeed(1, func(c *simConfig) {
		c.stage(func(s *sim) {
			s.at(90, func() { s.block(0, 1, 300); s.cut(1, 2, never) })
			s.try(100, 0, s.acquireForLong("a"))
			s.try(150, 1, s.release("a"), func() { s.at(400, func() { copies = s.copiesOf(simKey, "a") }) })
			s.lasts(2000)
		})
		c.unique = true
	})
	if report(t, 1, s); copies < 2 || !s.acquiredAfterRelease("a") {
		t.Errorf("got %d copies of the released lock and %+v; delete the entry if it is fixed", copies, s.end.releases)
	}
}

// This section recognizes [expected.LateAcquire] and [expected.StuckCopy] for locks with a grant ID.

// grantLog is what the masters have received of one grant, and of the deletes that name it.
type grantLog struct {
	stored    membership.Bitset // executed the acquire
	passed    membership.Bitset // executed a delete
	overtaken membership.Bitset // executed the release before the acquire
	recopied  membership.Bitset // executed the release before a copy from repair, which no trace could refuse

	resynced membership.Bitset // had lost data, and got a copy from a resync

	stale       membership.Bitset // of recopied: a witness of that copy had executed the release since it was read
	stalePinned membership.Bitset // of stale: a client has read the copy since, or its expiry has changed

	asked, askedAgain membership.Bitset // were sent a delete, and another after a pause

	releases []*simMessage // the executed calls of a client's release
	removals []*simMessage // those that deleted a copy
	crossed  bool          // one of them did so after such a repair
}

// grantAt identifies a grant. A proxy uses the same ID for different keys.
type grantAt struct {
	key string
	id  redlock.GrantID
}

// noteGrant changes the log of a grant at each key of a call.
func (e *simEnd) noteGrant(t *redlock.Swap, id redlock.GrantID, change func(*grantLog)) {
	for k := range t.Keys() {
		grant := grantAt{string(t.Part(k).Key), id}
		log := e.grants[grant]
		change(&log)
		e.grants[grant] = log
	}
}

// deletesGrant reports whether a call is a delete that names a grant. It ignores the removal of an
// overtaken grant's frozen copies after the register has adopted it, because that frees nothing.
func (s *sim) deletesGrant(c *redlock.Call) bool {
	t := c.Table
	if c.Step != nil || t == nil || t.Mine.Effect != redlock.Delete || t.ID == 0 {
		return false
	}
	_, round := c.Round()
	return round || s.end.grants[grantAt{string(t.Key), t.ID}].overtaken == 0 || !slices.ContainsFunc(s.members(), func(m *simMaster) bool {
		l, ok := m.groupOf(string(t.Key)).Keys.Lock(t.Key)
		return ok && l.ID == t.ID
	})
}

// noteDelete follows a call that a proxy sends.
func (l *simLink) noteDelete(c *redlock.Call) {
	if t := c.Table; l.s.deletesGrant(c) {
		l.s.end.noteGrant(t, t.ID, func(log *grantLog) {
			if !log.asksWithoutPause(c, l.s.now) {
				log.askedAgain |= log.asked & (1 << l.index)
			}
			log.asked.Set(l.index)
		})
	}
}

// asksWithoutPause reports whether a call is the request for a trace that a proxy sends as soon as it
// has its answers, because it has no time to wait for a late acquire.
func (log *grantLog) asksWithoutPause(c *redlock.Call, now time.Duration) bool {
	return c.TraceOp == redlock.AskTrace && slices.ContainsFunc(log.releases, func(g *simMessage) bool { return g.heardAt == now })
}

// observeGrant follows a call on a master.
func (s *sim) observeGrant(g *simMessage, v *verdict) {
	t, master := g.call.Table, g.link.index
	switch _, round := g.call.Round(); {
	case s.deletesGrant(g.call):
		s.end.noteGrant(t, t.ID, func(log *grantLog) {
			if log.passed.Set(master); round {
				if log.releases = append(log.releases, g); v.applied {
					log.removals, log.crossed = append(log.removals, g), log.crossed || log.recopied != 0
				}
			}
		})
	case t.Absent.Effect == redlock.Set && t.Absent.ID != 0 && v.applied && v.before.Kind == redlock.Absent:
		s.end.noteGrant(t, t.Absent.ID, func(log *grantLog) {
			late := slices.ContainsFunc(log.releases, func(release *simMessage) bool { return release.link.index == master })
			if round {
				log.stored.Set(master)
			}
			if late && round {
				log.overtaken.Set(master)
			} else if late && log.letsCopyPass(g) {
				log.recopied.Set(master)
			}
		})
	}
}

// letsCopyPass reports whether no release on the master of a copy had to leave a trace that refuses it.
func (log *grantLog) letsCopyPass(g *simMessage) bool {
	return !slices.ContainsFunc(log.releases, func(release *simMessage) bool {
		return release.link.index == g.link.index && !g.mayEvadeTrace(release)
	})
}

// grantedAfterRelease reports whether a held grant owes its quorum to two kinds of masters: those that
// were sent its release only once and stored the acquire afterwards, and those that missed the release.
func (s *sim) grantedAfterRelease(key string, id redlock.GrantID) bool {
	log := s.end.grants[grantAt{key, id}]
	late, missed := log.overtaken&^log.askedAgain, log.stored&^log.passed
	return s.one == nil && late != 0 && missed != 0 && countOf(late|missed) > len(s.members())/2 &&
		!missedMasterWasBack(log.releases, log.passed)
}

// copiedAfterRelease reports whether a held grant owes its quorum to the masters that missed its release,
// and to one that got a copy while the release was still on its way to a third.
func (s *sim) copiedAfterRelease(key string, id redlock.GrantID) bool {
	log := s.end.grants[grantAt{key, id}]
	missed := log.stored &^ log.passed
	return log.crossed && missed != 0 && countOf(log.recopied|missed) > len(s.members())/2
}

// repairLearnsLateOfMissedRelease has proxy 1's repair reach m0 after proxy 0's repair and a release,
// because m1's answer to its read is delayed. That release never reaches m2.
func repairLearnsLateOfMissedRelease(s *sim) {
	s.lasts(12_000)
	s.succeeds(0, 0, "the acquire", s.acquireForLong("a"))
	s.try(5, 1, readSwap([]byte("a"))) // so that its repair needs no pin
	s.at(10, func() {
		s.masters[0].miss()
		s.proxies[1].quorum.Heal(simKey)
	})
	s.at(60, func() { s.proxies[0].quorum.Heal(simKey) })
	s.at(2000, func() { s.delayAnswers(1, 110, 1) })
	s.at(2100, func() {
		s.cut(0, 2, 8000)
		s.try(0, 0, s.release("a"), func() { s.end.release("a") })
	})
}

// repairCrossesMissedRelease has that repair arrive while the release is still on its way to m1.
// A read keeps the copy from being taken back.
func repairCrossesMissedRelease(s *sim) {
	s.at(2100, func() { s.block(0, 1, 30) })
	repairLearnsLateOfMissedRelease(s)
	s.try(2120, 1, readSwap([]byte("a")))
}

func TestSimulatedStuckCopy(t *testing.T) {
	wantFailureOnlyBesideOldPeer(t, repairCrossesMissedRelease, expected.StuckCopy)
}

// wantFailureOnlyBesideOldPeer runs a scene in which proxy 1 copies a lock that proxy 0 has released.
// It must fail if either is of release 0.12.0, and be a violation if a new proxy ignores the trace.
func wantFailureOnlyBesideOldPeer(t *testing.T, scene func(*sim), f expected.Failure) {
	t.Helper()
	wantNoFailure(t, runChecked(scene))
	wantOnlyFailure(t, runChecked(scene, 0), f)
	wantOnlyFailure(t, runChecked(scene, 1), f)
	unheeded := runSeed(1, func(c *simConfig) {
		c.stage(func(s *sim) { scene(s); s.cfg.converges = true })
		c.off.Heeded = true
	})
	wantViolation(t, unheeded, "which nobody holds")
}

// releaseBeforeLateGrant has the acquire reach m0 after its release, which never reaches m2.
// If the releasing proxy has just seen a slow write, it finds no time to ask m0 again.
func releaseBeforeLateGrant(e *episode, slowWrite bool) {
	if slowWrite {
		e.delayAnswers(1, 600, 0, 1, 2)
		e.succeeds(0, 1, "the slow write", lockSwap("other", "a"))
	}
	e.at(700, func() { e.block(0, 0, 650); e.block(1, 2, never) })
	e.succeeds(701, 0, "the acquire", lockSwap(e.key, "1"))
	e.succeeds(710, 1, "the release", unlockSwap(e.key, "1"))
	e.healthyFrom = millis(5000)
	e.verify = func() { e.on(2).checkFree(e.key) }
}

func TestSimulatedLateAcquireWithGrantIDs(t *testing.T) {
	s := keyspaceScene(func(e *episode) { releaseBeforeLateGrant(e, true) })(1, rules.Off{})
	wantOnlyFailure(t, s, expected.LateAcquire)
}

// A proxy that never asks again leaves the same evidence as one without time, so the expected failure must not occur here.
func TestReleaseAsksAgainForALateAcquire(t *testing.T) {
	run := keyspaceScene(func(e *episode) { releaseBeforeLateGrant(e, false) })
	s := run(1, rules.Off{})
	if report(t, 1, s); len(s.count.failures) > 0 {
		t.Errorf("got %v, want a free lock", s.count.failures)
	}
	if s = run(1, rules.Off{Recheck: true}); len(s.faults)+len(s.count.failures) == 0 {
		t.Error("the scene also passes without the rule")
	}
}

func TestEvidenceOfAGrantCountsOnlyAtItsKey(t *testing.T) {
	var key string
	s := keyspaceScene(func(e *episode) { key = e.key; releaseBeforeLateGrant(e, true) })(1, rules.Off{})
	id := s.masters[0].tagOf(key).ID
	if own, other := s.grantedAfterRelease(key, id), s.grantedAfterRelease("other", id); !own || other {
		t.Errorf("got %v at the lock's key and %v at another, want true and false", own, other)
	}
}

// Each case changes one fact of the failing scene, so the held lock must be reported as a violation.
func TestLateAcquireRejectsNearMisses(t *testing.T) {
	edit := func(change func(*grantLog)) func(*episode) {
		return func(e *episode) {
			for grant, log := range e.end.grants {
				if log.overtaken != 0 {
					change(&log)
					e.end.grants[grant] = log
				}
			}
		}
	}
	for name, change := range map[string]func(*episode){
		"another grant of the token": func(e *episode) {
			e.succeeds(0, 2, "the second release", unlockSwap(e.key, "1"))
			e.succeeds(100, 2, "the second acquire", lockSwap(e.key, "1"))
		},
		"the acquire came first": edit(func(log *grantLog) { log.overtaken = 0 }),
		"m0 was asked again":     edit(func(log *grantLog) { log.askedAgain.Set(0) }),
		"m2 got the release":     edit(func(log *grantLog) { log.passed.Set(2) }),
		"m2 never had the grant": edit(func(log *grantLog) { log.stored &^= 1 << 2 }),
		"m2 was back in time": edit(func(log *grantLog) {
			g := log.releases[0]
			g.link.proxy.links[2].regained = append(g.link.proxy.links[2].regained, g.at)
		}),
	} {
		t.Run(name, func(t *testing.T) {
			s := keyspaceScene(func(e *episode) {
				releaseBeforeLateGrant(e, true)
				e.at(4000, func() { change(e) })
			})(1, rules.Off{})
			if len(s.count.failures) > 0 || len(s.faults) != 1 || !strings.Contains(s.faults[0], "locked without a holder") {
				t.Errorf("got %v and the violations %q, want only a lock without a holder", s.count.failures, s.faults)
			}
		})
	}
}
