package redlock

import (
	"testing"
	"time"
)

const handStall = 900 * time.Millisecond

// newDefaultHandDriven has three masters and the default timeout.
func newDefaultHandDriven(t *testing.T) *handDriven {
	h := newHandDriven(t, 3)
	h.q = New(Config{Masters: h.q.masters, DriftPPM: 500, Clock: h, Rand: h.q.rand})
	return h
}

func (h *handDriven) all(answer func(i int)) {
	for i := range h.masters {
		answer(i)
	}
}

// stalledGrant starts an acquire that a later command follows, and that the masters grant late.
func stalledGrant(t *testing.T, ttl int64) (*handDriven, *Op) {
	h, swap := newDefaultHandDriven(t), acquireOf("a")
	swap.Absent.TTL = ttl
	op := h.start(swap)
	op.Follow()
	h.pass(handStall)
	h.all(h.created)
	h.wantDone(0)
	return h, op
}

func renewedFrom(end int64) Answer {
	return Answer{Status: Answered, Votes: true, Mine: true, Applied: true, End: end, Before: State{Kind: Text, TTL: 1000}}
}

func TestRenewalNamesTheGrantAndCreatesNothing(t *testing.T) {
	h, op := stalledGrant(t, 30_000)
	c, id := h.take(0), op.operation.Load().first.id
	if s := c.Table; s.ID != id || s.creates() || s.Mine.Effect != Expire || s.Mine.TTL != 30_000+Padding+150 || c.Floor != 29_100 {
		t.Errorf("got %+v with floor %d, want an extend of grant %d", s, c.Floor, id)
	}
}

func TestOutcomeOfAFollowedLateGrant(t *testing.T) {
	saw := func(st State) Answer { return Answer{Status: Answered, Votes: true, Mine: st.Kind == Text, Before: st} }
	for _, tt := range []struct {
		name    string
		ttl     int64
		delay   time.Duration
		answer  Answer // to the renewal
		granted bool
	}{
		{"renewed", 1000, 0, renewedFrom(1064), true},
		{"deleted by a later command", 1000, 0, saw(State{}), true},
		{"shortened by a later command", 5000, 0, saw(State{Kind: Text, TTL: 200}), true},
		{"deleted or expired", 1000, 100 * time.Millisecond, saw(State{}), false},
		{"frozen, within a tenth of the TTL", 10_000, 0, saw(State{Kind: WrongType}), true},
		{"frozen, beyond a tenth of the TTL", 8000, 0, saw(State{Kind: WrongType}), false},
		{"connections lost", 60_000, 0, Answer{Status: Lost}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h, op := stalledGrant(t, tt.ttl)
			h.pass(tt.delay)
			h.all(func(i int) { h.take(i).Deliver(tt.answer) })
			if expired := (handStall + tt.delay).Milliseconds() >= tt.ttl; expired {
				h.all(func(i int) { h.wantUndo(i).Deliver(Answer{Status: Answered}) })
			} else {
				h.serve(func(i int) { h.take(i).Deliver(tt.answer) })
				h.wantNoUndo()
			}
			h.wantDone(1)
			if out := op.Outcome; out.Applied != tt.granted || (out.Err == nil) != tt.granted || !h.q.Claim(op) {
				t.Errorf("got %+v, want granted: %v", out, tt.granted)
			}
			h.wantNoCalls()
		})
	}
}

func TestRollbackFollowsARenewalButNoOtherExtend(t *testing.T) {
	const granted, renewed = 1 + 1000 + Padding, 901 + 1150 + Padding
	h, _ := stalledGrant(t, 1000)
	h.pass(100 * time.Millisecond) // the TTL is over, so a failed renewal is rolled back
	for i, end := range []int64{granted, granted + 1} {
		answer := renewedFrom(end)
		answer.Votes = false
		h.take(i).Deliver(answer)
	}
	h.take(2).Deliver(renewedFrom(granted))
	h.wantUndo(2) // sent before the renewal was answered
	for i, want := range []int64{renewed, granted, renewed} {
		if got := h.wantUndo(i).End; got != want {
			t.Errorf("master %d: the rollback names expiry %d, want %d", i, got, want)
		}
	}
}

func TestOnlyTheDefaultGivesEachRoundATimeout(t *testing.T) {
	for _, timeout := range []time.Duration{0, time.Second} {
		h := newHandDriven(t, 3)
		h.q = New(Config{Masters: h.q.masters, OpTimeout: timeout, Clock: h})
		op := h.start(Swap{Key: []byte("k"), Other: Leaf{Effect: Delete}})
		h.pass(800 * time.Millisecond)
		h.all(func(i int) { h.holds(i, "a") })
		h.pass(800 * time.Millisecond)
		h.all(func(i int) { h.mine(i, 1000, true) })
		if h.wantDone(1); op.Outcome.Applied != (timeout == 0) {
			t.Errorf("timeout %v: got %+v", timeout, op.Outcome)
		}
	}
}

func TestSplitVoteEndsEarlyOnlyIfTheMissingMasterIsDown(t *testing.T) {
	for _, down := range []string{"refused", ""} {
		h := newDefaultHandDriven(t)
		h.masters[2].down = down
		op := h.start(acquireOf("a"))
		h.serve(func(i int) {
			switch i {
			case 0:
				h.created(0)
			case 1:
				h.holds(1, "b")
			}
		})
		const early = (180 + 113) * time.Millisecond // its patience, and the pause that makes room
		if out := op.Outcome; out.Case != CaseOther || down != "" && h.now > early || down == "" && h.now < handStall {
			t.Errorf("down %q: got %+v after %v", down, out, h.now)
		}
	}
}

func TestALongerDeadlineAlsoAppliesToRounds(t *testing.T) {
	h := newDefaultHandDriven(t)
	op := &Op{Swap: Swap{Key: []byte("k")}, Done: func(*Op) { h.done++ }}
	h.q.Start(op, time.Minute)
	h.pass(10 * time.Second)
	h.wantDone(0)
	h.all(h.absent)
	h.wantDone(1)
}

func TestWaitingForAnotherAcquireLeavesTimeForRenewals(t *testing.T) {
	h := newDefaultHandDriven(t)
	h.start(acquireOf("a"))
	op := &Op{Swap: acquireOf("b"), Unified: true, Done: func(*Op) { h.done++ }}
	h.q.Start(op, 0)
	h.pass(handStall)
	h.all(func(i int) { h.holds(i, "c") })
	h.pass(handStall)
	h.all(h.created)
	for _, took := range []time.Duration{handStall, 600 * time.Millisecond} {
		h.pass(took)
		h.all(func(i int) { h.take(i).Deliver(renewedFrom(0)) })
	}
	if h.wantDone(2); !op.Outcome.Applied {
		t.Errorf("got %+v, want the lock", op.Outcome)
	}
}
