package redlock

import (
	"testing"
	"time"
)

const grantX, grantY GrantID = 1 << 20, 2 << 20

// hasGrant answers the next call at master i, which holds token "a" with an ID.
func (h *handDriven) hasGrant(i int, id GrantID) (applied bool) {
	h.t.Helper()
	c, state := h.take(i), State{Kind: Text, Value: []byte("a"), TTL: 1000, ID: id}
	which := c.Table.Case(&state)
	applied = c.Table.Leaf(which).writes()
	c.Deliver(Answer{Status: Answered, Votes: true, Before: state, Mine: which == CaseMine, Applied: applied})
	return applied
}

// grant acquires token "a" on all masters and returns its ID.
func (h *handDriven) grant() GrantID {
	op := h.start(acquireOf("a"))
	id := h.masters[0].calls[0].Table.Absent.ID
	for i := range h.masters {
		h.created(i)
	}
	h.q.Settle(op)
	h.done = 0
	return id
}

func TestGrantingProxyNeedsOneRound(t *testing.T) {
	h := newHandDriven(t, 3)
	id := h.grant()
	for _, s := range []Swap{extendOf("a"), releaseOf("a")} {
		op := h.start(s)
		h.hasGrant(0, id)
		h.hasGrant(1, id)
		if next := h.hasGrant(2, grantY); next || !op.Outcome.Applied {
			t.Errorf("changed another grant: %v, outcome %+v", next, op.Outcome)
		}
		h.wantNoCalls()
	}
}

func TestReleaseChangesItsTargetOnce(t *testing.T) {
	for second, want := range map[GrantID]Case{grantX: CaseMine, grantY: CaseAbsent} {
		h := newHandDriven(t, 3)
		h.grant() // leaves a stale hint
		op := h.start(releaseOf("a"))
		for _, id := range []GrantID{grantX, second} {
			h.wantDone(0)
			for i := range 3 {
				h.hasGrant(i, id)
			}
		}
		h.wantDone(1)
		h.wantNoCalls()
		if out := op.Outcome; out.Err != nil || out.Case != want || out.Applied != (want == CaseMine) {
			t.Errorf("got %+v, want case %d", out, want)
		}
	}
}

func TestReleaseSucceedsAfterAStaleHintDeletedACopy(t *testing.T) {
	h := newHandDriven(t, 3)
	op := h.start(releaseOf("a"))
	h.hasGrant(0, grantX)
	h.hasGrant(1, grantX)
	h.absent(2)
	h.absent(1)
	h.absent(2)
	h.wantDone(0)
	h.hasGrant(0, grantX)
	if !op.Outcome.Applied {
		t.Errorf("got %+v", op.Outcome)
	}
}

func TestOnlyTheGrantingProxyKeepsAHint(t *testing.T) {
	h := newHandDriven(t, 3)
	op := h.start(extendOf("a"))
	for i := range 6 {
		h.hasGrant(i%3, grantX)
	}
	h.start(releaseOf("a"))
	if hinted := h.hasGrant(0, grantX); hinted || !op.Outcome.Applied {
		t.Errorf("hinted %v after the extend %+v", hinted, op.Outcome)
	}
}

// In the next two tests a client gives up on an acquire, and releases over another connection.
func TestReleaseFindsTheGrantOfAnUnansweredAcquire(t *testing.T) {
	h := newHandDriven(t, 3)
	h.start(acquireOf("a")).HangUp()
	id := h.masters[0].calls[0].Table.Absent.ID
	release := h.start(releaseOf("a"))
	h.all(h.created)
	h.all(func(i int) { h.hasGrant(i, id) })
	h.pass(0)
	for i := range h.masters {
		if !h.hasGrant(i, id) {
			t.Errorf("the release left the copy on m%d", i)
		}
	}
	if !release.Outcome.Applied {
		t.Errorf("got %+v, want a release", release.Outcome)
	}
}

func TestAcquireDoesNotWinASplitVoteAfterItsRelease(t *testing.T) {
	h := newHandDriven(t, 3)
	acquire := h.start(acquireOf("a"))
	id := h.masters[0].calls[0].Table.Absent.ID
	acquire.HangUp()
	h.start(releaseOf("a"))
	h.created(0)
	h.hasGrant(0, id)
	for i, other := range []string{"b", "c"} {
		h.holds(i+1, other)
		h.holds(i+1, other)
	}
	h.wantUndo(0)
	h.wantDone(2)
	if acquire.Outcome.Applied {
		t.Errorf("got %+v", acquire.Outcome)
	}
}

func TestCompareAndSetWritesNoID(t *testing.T) {
	h := newHandDriven(t, 3)
	s := releaseOf("a")
	s.Mine = acquireOf("b").Absent
	h.start(s)
	if id := h.take(0).Table.Mine.ID; id != 0 {
		t.Errorf("got ID %d: concurrent writes of one value would leave it without a quorum", id)
	}
}

func TestGuardedDeleteFailsWhenAnotherKeyDiffers(t *testing.T) {
	h := newHandDriven(t, 3)
	h.masters[2].down = "unreachable"
	op := h.start(Swap{Key: []byte("k"), Token: []byte("a"), HasToken: true,
		And: []Part{{Key: []byte("second"), Token: []byte("b"), HasToken: true, Mine: Leaf{Effect: Delete}}}})
	for i := range 4 {
		guard := State{Kind: Text, Value: []byte("a"), TTL: 1000, ID: grantX}
		h.take(i % 2).Deliver(Answer{Status: Answered, Votes: true, Before: guard, And: []State{{}}})
	}
	h.wantDone(1)
	if op.Outcome.Applied {
		t.Errorf("got %+v", op.Outcome)
	}
}

func TestReleaseDoesNotGuessBetweenTwoGrants(t *testing.T) {
	h := newHandDriven(t, 3)
	id := h.grant()
	h.masters[2].down = "unreachable"
	op := h.start(releaseOf("a"))
	h.hasGrant(0, id)
	h.hasGrant(1, grantY)
	h.wantNoCalls()
	if op.Outcome.Err == nil {
		t.Errorf("got %+v, want an error", op.Outcome)
	}
}

func TestReleaseCountsCopiesWithoutID(t *testing.T) {
	h := newHandDriven(t, 3)
	op := h.start(releaseOf("a"))
	h.hasGrant(0, grantX)
	h.hasGrant(1, 0)
	h.absent(2)
	deleted := h.hasGrant(0, grantX)
	h.absent(1)
	h.absent(2)
	if !deleted || !op.Outcome.Applied {
		t.Errorf("deleted %v, outcome %+v", deleted, op.Outcome)
	}
}

func TestOwnLeftoversDoNotDenyAnAcquire(t *testing.T) {
	for _, unique := range []bool{false, true} {
		h := newHandDriven(t, 3)
		h.q.unique = func([]byte) bool { return unique }
		op := h.start(shortAcquireOf("a"))
		id := h.masters[0].calls[0].Table.Absent.ID
		h.pass(2 * handSlack)
		h.created(0)
		h.created(1)
		h.wantDone(0)
		h.created(2) // its rollback is queued behind the second attempt
		h.wantUndo(0)
		h.created(0)
		h.hasGrant(2, id)
		h.pass(handTimeout)
		h.wantDone(1)
		if op.Outcome.Err == nil {
			t.Errorf("unique tokens %v: got %+v, want an error", unique, op.Outcome)
		}
	}
}

func TestContentionInAnEarlierAttemptDeniesAnAcquire(t *testing.T) {
	h := newHandDriven(t, 3)
	op := h.start(acquireOf("a"))
	id := h.masters[0].calls[0].Table.Absent.ID
	h.hasGrant(0, grantX)
	h.hasGrant(1, grantY)
	h.pass(10 * time.Millisecond) // it gives way and retries
	h.created(2)
	h.serve(func(i int) {
		switch i {
		case 0:
			h.created(0)
		case 2:
			h.hasGrant(2, id)
		}
	})
	h.wantDone(1)
	if out := op.Outcome; out.Err != nil || out.Applied {
		t.Errorf("got %+v, want a denial", out)
	}
}

func TestRenewalRollsBackItsSurplusCopy(t *testing.T) {
	h := newHandDriven(t, 3)
	id, s := h.grant(), extendOf("a")
	s.Absent = acquireOf("a").Absent
	op := h.start(s)
	h.created(0)
	h.hasGrant(1, id)
	h.wantDone(0)
	h.hasGrant(2, id)
	if undo := h.wantUndo(0); !op.Outcome.Applied || undo.Table.ID.Matches(id) {
		t.Errorf("outcome %+v, rollback %+v", op.Outcome, undo.Table)
	}
}

func TestOverwriteOfRivalGrantsGetsItsOwnID(t *testing.T) {
	h := newHandDriven(t, 3)
	h.masters[2].down = "unreachable"
	s := acquireOf("a")
	s.Other, s.Alike = s.Absent, true
	op := h.start(s)
	for range 2 {
		h.wantDone(0)
		h.hasGrant(0, grantX)
		h.hasGrant(1, grantY)
	}
	if !op.Outcome.Applied {
		t.Errorf("got %+v", op.Outcome)
	}
}
