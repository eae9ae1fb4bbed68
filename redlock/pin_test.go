package redlock

import (
	"strings"
	"testing"
	"time"
)

func getOf() Swap { return Swap{Key: []byte("k"), Shows: true} }

// readBare answers a read of grantX, which m2 lacks.
func (h *handDriven) readBare() {
	h.t.Helper()
	h.hasGrant(0, grantX)
	h.hasGrant(1, grantX)
	h.absent(2)
}

// pinBare answers the pin of that grant.
func (h *handDriven) pinBare() {
	h.t.Helper()
	if table := h.masters[0].calls[0].Table; table.ID != grantX || table.Mine.Effect != Expire || table.Mine.TTL != 1 {
		h.t.Fatalf("got %+v, want a pin", table)
	}
	h.readBare()
}

func (h *handDriven) wantShown(value string, ops ...*Op) {
	h.t.Helper()
	for _, op := range ops {
		if out := op.Outcome; out.Err != nil || out.Handover != nil || string(out.State.Value) != value {
			h.t.Errorf("got %+v, want %q", out, value)
		}
	}
}

func TestOnlyRepliesThatShowATokenPin(t *testing.T) {
	key, setGet := []byte("k"), acquireOf("b")
	setGet.Shows = true
	for name, tt := range map[string]struct {
		swap Swap
		pins bool
	}{
		"GET":                      {getOf(), true},
		"SET NX GET":               {setGet, true},
		"a script that compares":   {Swap{Key: key, Token: []byte("a"), HasToken: true}, true},
		"a script that reads":      {Swap{Key: key, Other: Leaf{Effect: Learn}}, true},
		"EXISTS":                   {Swap{Key: key}, false},
		"TTL":                      {Swap{Key: key, Timed: true}, false},
		"SET NX":                   {acquireOf("b"), false},
		"a comparison with others": {Swap{Key: key, Token: []byte("b"), HasToken: true}, false},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHandDriven(t, 3)
			h.start(tt.swap)
			if h.readBare(); tt.pins {
				h.wantDone(0)
				h.pinBare()
			}
			h.wantDone(1)
			h.wantNoCalls()
		})
	}
}

func TestSomeLocksAreNeverPinned(t *testing.T) {
	for name, state := range map[string]func(*handDriven) State{
		"no TTL":             func(*handDriven) State { return State{TTL: Forever, ID: grantX} },
		"no grant ID":        func(*handDriven) State { return State{TTL: 1000} },
		"this proxy's grant": func(h *handDriven) State { return State{TTL: 1000, ID: h.grant()} },
	} {
		t.Run(name, func(t *testing.T) {
			h := newHandDriven(t, 3)
			st := state(h)
			st.Kind, st.Value = Text, []byte("a")
			op := h.start(getOf())
			h.absent(2)
			for i := range 2 {
				h.take(i).Deliver(Answer{Status: Answered, Votes: true, Before: st})
			}
			h.wantShown("a", op)
			h.wantNoCalls()
		})
	}
}

func TestUnanimousGrantNeedsNoPin(t *testing.T) {
	h := newHandDriven(t, 3)
	first := h.start(getOf())
	h.hasGrant(0, grantX)
	h.hasGrant(1, grantX)
	h.wantDone(0)
	h.hasGrant(2, grantX)
	second := h.start(getOf())
	h.hasGrant(0, grantX)
	h.hasGrant(1, grantX)
	h.wantShown("a", first, second) // only the first read waits for the last vote
	h.take(2)
	h.pass(time.Second)
	h.wantNoCalls()
}

func TestReadWaitsOnlyBrieflyForTheLastVote(t *testing.T) {
	h := newHandDriven(t, 3)
	op := h.start(getOf())
	h.hasGrant(0, grantX)
	h.hasGrant(1, grantX)
	h.pass(h.q.times.Reread())
	h.hasGrant(0, grantX)
	h.wantDone(0)
	h.hasGrant(1, grantX)
	h.wantShown("a", op)
}

func TestReadsShareOnePin(t *testing.T) {
	h := newHandDriven(t, 3)
	first, second := h.start(getOf()), h.start(getOf())
	h.readBare()
	h.readBare()
	h.pinBare()
	later := h.start(getOf())
	h.readBare()
	h.wantShown("a", first, second, later)
	h.wantNoCalls()
}

func TestReadDoesNotChaseABusyLock(t *testing.T) {
	h := newHandDriven(t, 3)
	op := h.start(getOf())
	h.readBare()
	h.absent(2)
	h.hasGrant(0, grantY)
	h.wantDone(1)
	h.wantShown("", op)
}

func TestOtherCommandsStopChasingABusyLock(t *testing.T) {
	h := newHandDriven(t, 3)
	swap := acquireOf("a")
	swap.Shows = true
	op := h.start(swap)
	id := grantX
	for range 2 * maxPinTries { // a read and a pin each
		h.wantDone(0)
		h.hasGrant(0, id)
		h.hasGrant(1, id)
		h.absent(2)
		id += grantX
	}
	if out := op.Outcome; h.done != 1 || out.Case != CaseOther || out.State.Value != nil {
		t.Errorf("got %+v, want a denial that does not show the client's token", out)
	}
}

// A frozen key or an overwrite does not show that the key has been absent.
func TestReadStartsAgainIfTheGrantWasReplaced(t *testing.T) {
	for _, state := range []State{{Kind: WrongType}, {Kind: Text, Value: []byte("b"), TTL: 1000}} {
		h := newHandDriven(t, 3)
		op := h.start(getOf())
		h.readBare()
		h.all(func(i int) { h.take(i).Deliver(Answer{Status: Answered, Votes: true, Before: state}) })
		h.pass(h.q.times.Resend())
		h.wantDone(0)
		h.all(func(i int) { h.holds(i, "b") })
		h.wantShown("b", op)
	}
}

func TestReadContinuesInTheRegisterIfItsPinMeetsAFreeze(t *testing.T) {
	h := newHandDriven(t, 3)
	op := h.startUnified(getOf())
	h.readBare()
	h.all(func(i int) { h.take(i).Deliver(Answer{Status: Answered, Votes: true, Before: State{Kind: WrongType}}) })
	if h.pass(h.q.times.Resend()); op.Outcome.Handover == nil {
		t.Errorf("got %+v, want a handover", op.Outcome)
	}
	h.wantNoCalls()
}

func TestFailedPinIsRepeatedWithPauses(t *testing.T) {
	h := newHandDriven(t, 3)
	op := h.start(getOf())
	for range maxPinTries {
		h.readBare()
		h.hasGrant(0, grantX)
		h.take(1).Deliver(Answer{Status: Failed, Reason: "read-only"})
		h.absent(2)
		h.wantNoCalls()
		h.wantDone(0)
		h.pass(h.q.times.Resend())
	}
	h.wantNoCalls()
	const want = "3 of 3 masters answered and 1 agreed, 2 needed; the outcome is unknown; m1: read-only"
	if err := op.Outcome.Err; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

// The release takes this proxy's hint, and deletes the lock before a pin could reach it.
func TestReadBeforeAPipelinedReleaseShowsTheLock(t *testing.T) {
	h := newHandDriven(t, 3)
	id := h.grant()
	read := h.start(getOf())
	read.Follow()
	h.q.Start(&Op{Swap: releaseOf("a"), Ordered: true, Done: func(*Op) {}}, 0)
	h.absent(2)
	h.hasGrant(0, id)
	h.hasGrant(1, id)
	h.wantShown("a", read)
}

func TestWaiterThatShowsTheHolderPinsItself(t *testing.T) {
	h := newHandDriven(t, 3)
	setGet := acquireOf("a")
	setGet.Shows = true
	h.start(acquireOf("b"))
	h.start(acquireOf("c"))
	waiter := h.start(setGet)
	h.readBare()
	h.readBare() // the second acquire, which the waiter has waited for from the start
	h.wantDone(2)
	h.readBare()
	h.pinBare()
	h.wantShown("a", waiter)
}

func TestGuardedWritePinsItsGuard(t *testing.T) {
	for _, pinned := range []bool{true, false} {
		h := newHandDriven(t, 3)
		op := h.start(Swap{
			Key: []byte("k"), Token: []byte("a"), HasToken: true, ID: grantX,
			And: []Part{{Key: []byte("data"), Token: []byte("v"), HasToken: true, ID: grantY, Mine: Leaf{Effect: Delete}}},
		})
		h.take(2).Deliver(Answer{Status: Lost})
		for i := range 2 {
			guard, data := State{Kind: Text, Value: []byte("a"), TTL: 1000, ID: grantX}, State{Kind: Text, Value: []byte("v"), TTL: 1000, ID: grantY}
			h.take(i).Deliver(Answer{Status: Answered, Votes: true, Mine: true, Applied: true, Before: guard, And: []State{data}})
		}
		if h.wantDone(0); pinned {
			h.pinBare()
		} else {
			h.all(h.absent)
		}
		if out := op.Outcome; h.done != 1 || out.Applied != pinned || (out.Err == nil) != pinned {
			t.Errorf("pinned %v: got %+v", pinned, out)
		}
	}
}

// The attempt has m0 and m2, gives way to a rival on m1, and loses the answer of m2. A reader pins it.
func TestRollbackSparesTheCopyOfAResync(t *testing.T) {
	for _, resynced := range []bool{false, true} {
		h := newHandDriven(t, 3)
		h.start(acquireOf("a")).Follow()
		call := h.masters[2].calls[0]
		held := State{Kind: Text, Value: []byte("a"), TTL: 20_000, ID: call.Table.Absent.ID}
		end := call.EndOf(call.Table.Absent.TTL)
		h.created(0)
		h.holds(1, "rival")
		h.take(2).Deliver(Answer{Status: Lost})
		h.wantUndo(0).Deliver(Answer{Status: Answered, Votes: true, Mine: true, Before: held})
		if h.pass(50 * time.Millisecond); resynced {
			h.q.revocations.Revoke(2)
			h.q.revocations.Decided(1, h.now)
		}
		h.untilLook()
		h.take(0).Deliver(Answer{Status: Answered, Votes: true, Before: held, End: end + 1})
		h.absent(1)
		h.take(2).Deliver(Answer{Status: Answered, Votes: true, Before: held, End: end})
		if changes := h.changes(); strings.Contains(changes, "2-a") == resynced {
			t.Errorf("resynchronized %v: got the changes %q", resynced, changes)
		}
	}
}

// The attempt has m0 and m1, and loses the answer of m4. A pin reaches one or both copies in time.
func TestPinnedCopyWithoutAQuorumIsRemoved(t *testing.T) {
	for _, pinnedOnBoth := range []bool{false, true} {
		h := newHandDriven(t, 5)
		h.start(acquireOf("a")).Follow()
		held := State{Kind: Text, Value: []byte("a"), TTL: 20_000, ID: h.masters[0].calls[0].Table.Absent.ID}
		h.created(0)
		h.created(1)
		h.holds(2, "rival")
		h.holds(3, "rival")
		h.take(4).Deliver(Answer{Status: Lost})
		h.wantUndo(0).Deliver(Answer{Status: Answered, Votes: true, Mine: true, Before: held})
		h.wantUndo(1).Deliver(Answer{Status: Answered, Votes: true, Mine: true, Before: held, Applied: !pinnedOnBoth})
		if !pinnedOnBoth {
			if c := h.wantUndo(0); c.End != 0 || c.Table.ID != held.ID || !c.Bounded() {
				t.Errorf("got %+v, want a bounded removal of the grant", c)
			}
		}
		h.wantNoCalls()
	}
}
