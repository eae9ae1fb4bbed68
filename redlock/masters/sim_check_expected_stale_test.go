package masters

import (
	"slices"
	"testing"

	"redlock-proxy/internal/testenv/expected"
	"redlock-proxy/redlock"
)

// This file recognizes [expected.StaleRepair].

// repairRead identifies one proxy's background reads of a key on one master.
type repairRead struct {
	link *simLink
	key  string
}

// observeStaleRepair follows a call on a master, after observeGrant.
func (s *sim) observeStaleRepair(g *simMessage, v *verdict) {
	t, key, master := g.call.Table, string(g.call.Table.Key), g.link.index
	_, round := g.call.Round()
	changesNothing := t.Absent.Effect == redlock.Keep && t.Mine.Effect == redlock.Keep && t.Other.Effect == redlock.Keep
	clientReads, expiryChanges := round && changesNothing, v.applied && t.Mine.Effect == redlock.Expire
	switch {
	case (clientReads || expiryChanges) && s.end.grants[grantAt{key, v.before.ID}].stale.Has(master):
		s.end.noteGrant(t, v.before.ID, func(log *grantLog) { log.stalePinned.Set(master) })
	case round:
	case v.applied && t.Absent.Effect == redlock.Set && s.end.grants[grantAt{key, t.Absent.ID}].recopied.Has(master):
		log := s.end.grants[grantAt{key, t.Absent.ID}]
		witnessHasReleased := slices.ContainsFunc(log.removals, func(removal *simMessage) bool {
			witness := removal.link.index
			return witness != master && s.end.repairReads[repairRead{g.link.proxy.links[witness], key}] == t.Absent.ID
		})
		if witnessHasReleased {
			s.end.noteGrant(t, t.Absent.ID, func(log *grantLog) { log.stale.Set(master) })
		}
	case !v.applied:
		s.end.repairReads[repairRead{g.link, key}] = v.before.ID
	}
}

// repairedFromStaleRead reports whether a held grant owes its quorum to the masters that missed its
// release, and to a stale copy that was pinned before its proxy could take it back.
func (s *sim) repairedFromStaleRead(key string, id redlock.GrantID) bool {
	log := s.end.grants[grantAt{key, id}]
	missed := log.stored &^ log.passed
	return log.stalePinned != 0 && missed != 0 && countOf(log.stalePinned|missed) > len(s.members())/2
}

func TestSimulatedStaleRepair(t *testing.T) {
	scene := func(s *sim) {
		repairLearnsLateOfMissedRelease(s)
		s.try(2120, 1, readSwap([]byte("a")))
	}
	wantFailureOnlyBesideOldPeer(t, scene, expected.StaleRepair)
}

func TestSimulatedStaleCopyIsTakenBackWithoutAPin(t *testing.T) {
	s := runChecked(repairLearnsLateOfMissedRelease, 0)
	wantViolation(t, s, "")
	var stale int
	for _, log := range s.end.grants {
		stale += countOf(log.stale)
	}
	if stale != 1 || len(s.count.failures) != 0 {
		t.Errorf("got %d stale copies and %v, want one copy and no failure", stale, s.count.failures)
	}
}
