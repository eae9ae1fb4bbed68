package masters

import (
	"errors"
	"slices"
	"strings"
	"time"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keystore"
	"redlock-proxy/redlock/membership"
)

// This file attributes the findings of the single-fault simulation, by what the masters executed.

// attemptLog is the history of one grant ID at one key.
type attemptLog struct {
	key, token string
	id         redlock.GrantID
	proxy      *simProxy
	need       int // the quorum of the first set of masters

	stored    membership.Bitset // masters that have had a copy
	granted   membership.Bitset // of those, by the acquire itself
	rivals    membership.Bitset // masters that refused it because of another copy
	shutOut   membership.Bitset // of those, masters that also refused a timely offer
	frozen    membership.Bitset // masters that refused it or its completion because of a freeze
	deleted   membership.Bitset // masters that executed its release
	passed    membership.Bitset // masters that its release has reached, with or without a copy
	discarded membership.Bitset // of those, masters that skipped it and deleted the copy later
	passedAt  time.Duration     // when it reached the last of them
	shownAt   time.Duration     // when a command last read or extended a copy on probation
	recopied  bool              // one of those got a copy afterwards, which no trace could refuse

	refusedAt   time.Duration // when a rival's copy last kept an offer out
	probation   time.Duration // until when a master that had shut it out has it on probation
	releasedBy  *simProxy
	discardedBy *simProxy
	rolledBack  bool
	unheard     bool          // its proxy had not counted a quorum of its copies by then
	seen        bool          // a client has read it, or was denied by it
	pinned      bool          // a pin has reached one of its copies
	pinnedFirst bool          // it did so before the rollback reached any
	messages    []*simMessage // that created its copies

	readUnpinned bool // its client has read it through its own proxy, which sends no pin
}

// observe follows a call on a master. f may be nil.
func (f *oneFault) observe(g *simMessage, v *verdict) {
	if f == nil {
		return
	}
	_, round := g.call.Round()
	master := g.link.index
	for k, saw := range append([]redlock.State{v.before}, v.and...) {
		part := g.call.Table.Part(k)
		if part.Mine.Effect == redlock.Delete && round && part.ID > 1 {
			a := f.attemptAt(g, part.Key, part.Token, part.ID)
			a.passed, a.passedAt = a.passed|1<<master, f.now
		}
		if saw.Repaired && round {
			f.attemptAt(g, part.Key, saw.Value, saw.ID).shownAt = f.now
		}
		switch {
		case part.Absent.ID != 0:
			f.attemptAt(g, part.Key, part.Absent.Value, part.Absent.ID).offered(g, saw.Kind, v)
		case part.Mine.Effect == redlock.Delete && round && !v.applied:
			f.noteRelease(g, &part, &saw)
		case part.Mine.Effect == redlock.Expire && part.Mine.TTL == 1 && !round && v.applied:
			a := f.attemptAt(g, part.Key, part.Token, part.ID)
			a.pinned, a.pinnedFirst = true, a.pinnedFirst || !a.rolledBack
		case part.Mine.Effect != redlock.Delete:
		case round:
			a := f.attemptAt(g, part.Key, part.Token, part.ID)
			a.releasedBy = g.link.proxy
			a.deleted.Set(master)
		default:
			a := f.attemptAt(g, part.Key, part.Token, part.ID)
			if a.removed(g); v.applied && a.passed.Has(master) {
				a.discarded.Set(master)
				a.discardedBy = g.link.proxy
			}
		}
	}
}

func (f *oneFault) attemptAt(g *simMessage, key, token []byte, id redlock.GrantID) *attemptLog {
	name := string(key)
	for _, a := range slices.Backward(f.attempts[name]) {
		if a.id == id {
			return a
		}
	}
	a := &attemptLog{key: name, token: string(token), id: id, proxy: g.link.proxy, need: f.cfg.masters/2 + 1}
	f.attempts[name] = append(f.attempts[name], a)
	return a
}

// offered records an acquire or a copy that has reached a master.
func (a *attemptLog) offered(g *simMessage, found redlock.Kind, v *verdict) {
	master := g.link.index
	switch _, round := g.call.Round(); {
	case v.applied && found == redlock.Absent:
		log := g.link.s.end.grants[grantAt{a.key, a.id}]
		a.recopied = a.recopied || !round && a.passed.Has(master) && log.letsCopyPass(g)
		if a.stored.Set(master); round {
			a.granted.Set(master)
			a.messages = append(a.messages, g)
		} else if !g.call.Exempt && a.shutOut.Has(master) {
			a.probation = g.link.s.now + millis(int(g.call.Probation))
		}
	case found == redlock.WrongType:
		a.frozen.Set(master)
	case found == redlock.Text:
		if !round && !a.stored.Has(master) {
			a.refusedAt = g.link.s.now
		}
		if a.rivals.Set(master); g.call.Exempt {
			a.shutOut.Set(master)
		}
	}
}

// removed records the first rollback of a copy.
func (a *attemptLog) removed(g *simMessage) {
	if a.rolledBack || a.deleted != 0 || g.call.End == 0 || g.call.Table.Provisional || g.link.proxy != a.proxy {
		return
	}
	counted := 0
	for _, m := range a.messages {
		if m.answer.Votes && !m.link.proxy.reconciler.revocations.Since(1<<m.link.index, m.call.Begun) && m.heardAt > 0 && m.heardAt <= g.call.Deadline-undoTimeout {
			counted++
		}
	}
	a.rolledBack, a.unheard = true, counted < a.need
}

// undoTimeout is the time from the decision to roll a copy back to the deadline of that call.
const undoTimeout = 30 * time.Second

// noteSeen records the lock that a read or a denial has shown. If the masters have withheld its token,
// the value is a stand-in that equals no token, and only the grant ID identifies the lock.
func (f *oneFault) noteSeen(key string, shown redlock.State) {
	if len(shown.Value) == 0 {
		return // the key is absent, or a split vote has hidden its value
	}
	for _, a := range f.attempts[key] {
		sameGrant := shown.ID != 0 && a.id == shown.ID
		a.seen = a.seen || sameGrant || a.token == string(shown.Value)
	}
}

// gaveWayUnheard reports whether an attempt was rolled back although it had a quorum.
func (a *attemptLog) gaveWayUnheard() bool {
	return countOf(a.granted) >= a.need && a.rolledBack && a.unheard && a.rivals != 0
}

// causeOf returns the expected failure that explains a finding when it is made, or nothing.
func (f *oneFault) causeOf(s *symptom) expected.Failure {
	if errors.Is(s.err, keystore.ErrTooLate) && f.shortLeases[s.key] {
		return expected.ShortLease
	}
	if s.metChange() {
		return expected.DeleteInChange
	}
	for _, a := range slices.Concat(f.attempts[s.key], f.attempts[s.key+"b"]) {
		switch {
		case s.revived() && s.final && f.copiedLate(a):
			return expected.StuckCopy
		case s.revived() && f.copiedLate(a) && f.mayLackAnswer(a):
			return expected.LateCopy
		case s.undecided() && f.divided(s, a), s.revived() && f.vouchedInDivision(a):
			return expected.DividedZones
		case (s.undecided() || s.revived() && a.deleted != 0) && f.orphaned(a), s.revived() && f.spreadOrphan(a):
			return expected.OrphanedAttempt
		case s.undecided() && f.orphanedDiscard(a):
			return expected.OrphanedDiscard
		case s.undecided() && f.frozenBare(a):
			return expected.FrozenMajority
		case s.undecided() && (s.command == "renew" && s.sent < a.probation || f.stillShutOut(a)):
			return expected.LateCompletion
		case s.deniedButFree() && a.seen && !a.pinnedFirst && a.gaveWayUnheard():
			return expected.YieldedGrant
		case s.deniedButFree() && f.tied(a):
			return expected.TiedContender
		case s.undecided() && f.frozenContenders(a.key):
			f.discardLeaversVote(s.key, s.key+"b")
			return expected.FrozenContenders
		case s.undecided() && s.command == "acquire "+a.token && a.pinned && a.gaveWayUnheard():
			return expected.PinnedContender
		case s.undecided() && s.command == "acquire "+a.token && f.spared(a):
			return expected.SparedContender
		}
	}
	if f.ambiguous(s) {
		return expected.AmbiguousRelease
	}
	return ""
}

// undecided reports whether the finding is a key that a quorum of votes could not decide.
func (s *symptom) undecided() bool {
	if e, ok := errors.AsType[*redlock.NoQuorumError](s.err); ok {
		return e.TooSlow == 0
	}
	return strings.Contains(s.text, "too few masters show the key's lock") || strings.HasSuffix(s.text, excuseNames[excuseUndecidable])
}

// revived reports whether the finding is a released key that exists again.
func (s *symptom) revived() bool {
	return strings.HasSuffix(s.text, "is locked without a holder") || strings.HasSuffix(s.text, "is "+excuseNames[excuseRevived])
}

// deniedButFree reports whether the finding is a denied client that has then read the lock as free.
func (s *symptom) deniedButFree() bool {
	return strings.HasSuffix(s.text, `answered false, and its GET ""`)
}

// metChange recognizes [expected.DeleteInChange].
func (s *symptom) metChange() bool {
	e, ok := errors.AsType[*redlock.NoQuorumError](s.err)
	return ok && s.deletes() && s.duringChange && e.Answered < e.Need
}

func (s *symptom) deletes() bool {
	return slices.Contains([]string{"release", "DEL", "EXEC", "script"}, s.command)
}

// ambiguous recognizes [expected.AmbiguousRelease].
func (f *oneFault) ambiguous(s *symptom) bool {
	if s.command != "release" || f.now < f.begins || !s.undecided() && !strings.Contains(s.text, "a concurrent command changed the key") {
		return false
	}
	return slices.ContainsFunc(slices.Concat(f.unclear[s.key], f.unclear[s.key+"b"]), func(g *simMessage) bool { return g.link.proxy == s.proxy && g.at >= s.sent })
}

// noteRelease records a release that names a grant of a shared token, but meets another or a freeze.
func (f *oneFault) noteRelease(g *simMessage, part *redlock.Part, saw *redlock.State) {
	key := string(part.Key)
	named := slices.ContainsFunc(f.attempts[key], func(a *attemptLog) bool { return a.id == part.ID })
	shared := slices.ContainsFunc(f.attempts[key], func(a *attemptLog) bool {
		return a.token == string(part.Token) && a.id>>6 != part.ID>>6 && (saw.ID == a.id || saw.Kind == redlock.WrongType)
	})
	if named && shared {
		f.unclear[key] = append(f.unclear[key], g)
	}
}

// dependsOnFault reports whether the copies of an attempt need the vote that the fault took away.
func (f *oneFault) dependsOnFault(a *attemptLog) bool {
	copies := a.stored &^ a.deleted &^ (1 << f.cfg.masters) // a joining master has no vote
	if f.adds {
		return countOf(copies) == a.need
	}
	return countOf(copies&^(1<<f.master.index)) == a.need-1
}

// orphaned recognizes [expected.OrphanedAttempt].
func (f *oneFault) orphaned(a *attemptLog) bool {
	return f.master.lostData && (a.proxy.dead && a.deleted == 0 || a.releasedBy != nil && a.releasedBy.dead) && f.dependsOnFault(a)
}

// spreadOrphan recognizes a denied acquire that [expected.OrphanedAttempt] has made a held lock. Its
// proxy died before the rollback, and the resync of the lost master gave its copies a quorum.
func (f *oneFault) spreadOrphan(a *attemptLog) bool {
	held := f.master.held(a.key)
	copied := f.master.lostData && f.end.resynced[a.key] && held.Lock() != nil && held.Lock().Tag.ID == a.id
	return copied && a.proxy.dead && a.deleted == 0 && countOf(a.granted&^(1<<f.master.index)) == a.need-1
}

// orphanedDiscard recognizes [expected.OrphanedDiscard].
func (f *oneFault) orphanedDiscard(a *attemptLog) bool {
	left := a.stored &^ (a.deleted | a.discarded | 1<<f.master.index)
	return f.master.lostData && a.discardedBy != nil && a.discardedBy.dead && countOf(left) == a.need-1
}

// stillShutOut recognizes [expected.LateCompletion] while the offers go on. Beside an orphaned
// attempt, which nobody rolls back, the cause is that attempt.
func (f *oneFault) stillShutOut(a *attemptLog) bool {
	return a.shutOut != 0 && f.now < a.refusedAt+f.cfg.times().Offer() && f.dependsOnFault(a) &&
		!slices.ContainsFunc(f.attempts[a.key], f.orphaned)
}

// copiedLate recognizes [expected.LateCopy] and [expected.StuckCopy]. The release must have been on
// its way during the read, unless the zones were divided.
func (f *oneFault) copiedLate(a *attemptLog) bool {
	return a.recopied && (f.divides || f.now < a.passedAt+f.cfg.times().OptionalVotes())
}

// mayLackAnswer reports whether the read of a repaired copy may have missed the master that shows its release.
func (f *oneFault) mayLackAnswer(a *attemptLog) bool {
	waitedInVain := f.now >= a.shownAt+f.cfg.times().OptionalVotes()
	return waitedInVain || f.divides || !f.isStaged && f.now >= f.begins
}

// divided recognizes [expected.DividedZones].
func (f *oneFault) divided(s *symptom, a *attemptLog) bool {
	if !f.divides || s.proxy == nil || s.proxy.slot > 1 || f.now < f.begins || s.sent > f.begins+f.length+watchPeriod {
		return false
	}
	var reached membership.Bitset
	for master := range f.cfg.masters {
		if master%simZones != 1-s.proxy.slot {
			reached.Set(master)
		}
	}
	partly := func(b membership.Bitset) bool { return b&reached != 0 && b&reached != reached }
	return partly(a.granted) || partly(a.deleted|a.discarded)
}

// vouchedInDivision recognizes a key that [expected.DividedZones] has revived. The register holds a
// bare majority whose release could not reach the granting proxy's zone.
func (f *oneFault) vouchedInDivision(a *attemptLog) bool {
	if !f.divides || a.proxy.slot > 1 || a.passed == 0 || countOf(a.stored) == f.cfg.masters {
		return false
	}
	lock, _ := f.masters[a.proxy.slot].groupOf(a.key).Keys.Lock([]byte(a.key))
	return lock.ID == a.id
}

// frozenBare recognizes [expected.FrozenMajority].
func (f *oneFault) frozenBare(a *attemptLog) bool {
	frozen := slices.ContainsFunc(f.masters[:f.cfg.masters], func(m *simMaster) bool {
		return !a.stored.Has(m.index) && m.recordAt(a.key) != nil
	})
	return !f.adds && countOf(a.granted) >= a.need && !a.rolledBack && (frozen || a.frozen&^a.stored != 0) && f.dependsOnFault(a)
}

func countOf(b membership.Bitset) (n int) {
	for ; b != 0; b &= b - 1 {
		n++
	}
	return n
}

// tied recognizes [expected.TiedContender].
func (f *oneFault) tied(a *attemptLog) bool {
	half := (f.cfg.masters + 1) / 2
	tie := countOf(a.granted) == half || countOf(a.granted&^(1<<f.cfg.masters)) == half // the joiner may have no vote
	return f.hanging != nil && tie && a.rivals != 0 && a.rolledBack && !a.pinned
}

// spared recognizes [expected.SparedContender]. The attempt lacks one copy, and the hung leaver may have it.
func (f *oneFault) spared(a *attemptLog) bool {
	return len(f.hanging) == 2 && !a.rivals.Has(f.master.index) && a.rivals != 0 && !a.rolledBack &&
		countOf(a.granted&^(1<<f.master.index)) == a.need-1
}

// frozenContenders recognizes [expected.FrozenContenders].
func (f *oneFault) frozenContenders(key string) bool {
	spared := 0
	for _, a := range f.attempts[key] {
		frozen := slices.ContainsFunc(f.masters, func(m *simMaster) bool { return a.granted.Has(m.index) && m.recordAt(key) != nil })
		if frozen && !a.rolledBack && a.deleted == 0 && countOf(a.granted) < a.need {
			spared++
		}
	}
	return len(f.hanging) == 2 && spared >= 2
}

// discardLeaversVote notes that some keys can stay disputed once the leaver has been removed.
func (f *oneFault) discardLeaversVote(keys ...string) {
	for _, key := range keys {
		f.end.discarded[key], f.end.counted[key] = expected.FrozenContenders, true
	}
}
