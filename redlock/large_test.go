package redlock

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"redlock-proxy/redlock/register/acceptor"
)

const largeSize = 4 << 20

func (h *handDriven) startBrief(s Swap) *Op {
	op := &Op{Swap: s, Brief: true, Done: func(*Op) { h.done++ }}
	h.q.Start(op, 0)
	return op
}

// withheldGrant is the answer of a master that holds a large value.
func withheldGrant(id GrantID) Answer {
	return Answer{Status: Answered, Votes: true, Withheld: largeSize, End: 60_000, Before: State{Kind: Text, TTL: 60_000, ID: id}}
}

// shownValue is the same answer with the value.
func shownValue(id GrantID) Answer {
	a := withheldGrant(id)
	a.Withheld, a.Before.Value = 0, make([]byte, largeSize)
	return a
}

func (h *handDriven) deliver(answers ...Answer) {
	h.t.Helper()
	for i, a := range answers {
		h.take(i).Deliver(a)
	}
}

func TestWithheldValuesCountOnlyByGrantID(t *testing.T) {
	absent := Answer{Status: Answered, Votes: true}
	for name, test := range map[string]struct {
		answers  []Answer
		kind     Kind
		withheld int
	}{
		"one grant":         {[]Answer{withheldGrant(64), absent, withheldGrant(64)}, Text, 0},
		"different grants":  {[]Answer{withheldGrant(64), absent, withheldGrant(128)}, Absent, 0},
		"one master shows":  {[]Answer{withheldGrant(64), absent, shownValue(64)}, Text, 0},
		"no IDs":            {[]Answer{withheldGrant(0), absent, withheldGrant(0)}, Absent, largeSize},
		"a copy without ID": {[]Answer{withheldGrant(64), absent, shownValue(0)}, Absent, largeSize},
	} {
		h := newHandDriven(t, 3)
		op := h.startBrief(Swap{Key: []byte("k")})
		h.serve(func(i int) { h.take(i).Deliver(test.answers[i]) })
		if out := op.Outcome; out.State.Kind != test.kind || out.Withheld != test.withheld || (out.Err != nil) != (test.withheld > 0) {
			t.Errorf("%s: got kind %d, %d bytes withheld and error %v, want %d and %d", name, out.State.Kind, out.Withheld, out.Err, test.kind, test.withheld)
		}
	}
}

func TestKnownValueReplacesOnlyItsOwnGrant(t *testing.T) {
	value := make([]byte, largeSize)
	for name, test := range map[string]struct {
		key         string
		known, held GrantID
		withheld    int
	}{
		"same grant":  {"k", 64, 64, 0},
		"later grant": {"k", 64, 128, largeSize},
		"other key":   {"l", 64, 64, largeSize},
		"no IDs":      {"k", 0, 0, largeSize},
	} {
		h := newHandDriven(t, 3)
		op := &Op{Swap: Swap{Key: []byte("k"), Shows: true}, Brief: true, Done: func(*Op) { h.done++ }}
		op.Known = KnownValues{test.key: {Kind: Text, Value: value, ID: test.known}}
		h.q.Start(op, 0)
		h.deliver(withheldGrant(test.held), withheldGrant(test.held), withheldGrant(test.held))
		if out := op.Outcome; out.Withheld != test.withheld || bytes.Equal(out.State.Value, value) != (test.withheld == 0) {
			t.Errorf("%s: got %d bytes withheld and %d shown, want %d withheld", name, out.Withheld, len(out.State.Value), test.withheld)
		}
	}
}

func TestSwapsThatNeedAValueGetNoStandIn(t *testing.T) {
	key, set := []byte("k"), Leaf{Effect: Set, Value: []byte("v"), TTL: 1000}
	for name, swap := range map[string]Swap{
		"GET":    {Key: key, Shows: true},
		"GETSET": {Key: key, Shows: true, Absent: set, Other: set},
		"script": {Key: key, Other: Leaf{Effect: Learn}},
		"DEL":    {Key: key, Other: Leaf{Effect: Delete}},
		"EXPIRE": {Key: key, Other: Leaf{Effect: Expire, TTL: 1000}},
	} {
		h := newHandDriven(t, 3)
		op := h.startBrief(swap)
		if h.masters[0].calls[0].Whole {
			t.Errorf("%s asks for the value without room", name)
		}
		h.deliver(withheldGrant(64), withheldGrant(64), withheldGrant(64))
		if out := op.Outcome; out.Err == nil || out.Withheld != largeSize {
			t.Errorf("%s: got %d bytes withheld and error %v, want %d and an error", name, out.Withheld, out.Err, largeSize)
		}
		if failures := h.q.Stats.NoQuorum.Load(); h.looked() || failures > 0 {
			t.Errorf("%s: got a repair or %d failures, want neither", name, failures)
		}
	}
}

// A master shows a value that is as long as the swap's own, so a withheld one is another client's.
func TestLargeTokenIsDeniedByAWithheldGrant(t *testing.T) {
	key, large := []byte("k"), make([]byte, LargeValue+1)
	for name, swap := range map[string]Swap{
		"comparison": {Key: key, Token: large, HasToken: true},
		"acquire":    {Key: key, Absent: Leaf{Effect: Set, Value: large, TTL: 1000}},
	} {
		h := newHandDriven(t, 3)
		op := h.startBrief(swap)
		h.deliver(withheldGrant(64), withheldGrant(64), withheldGrant(64))
		if out := op.Outcome; out.Err != nil || out.Applied || out.Case != CaseOther {
			t.Errorf("%s: got case %d, Applied %v and error %v, want a denial", name, out.Case, out.Applied, out.Err)
		}
	}
}

// The rival has one copy, and the third master does not answer.
func TestWithheldRivalSplitsAVoteLikeAnyOther(t *testing.T) {
	h := newHandDriven(t, 3)
	h.startBrief(plain(string(make([]byte, largeSize+1))))
	h.take(0).Deliver(withheldGrant(64))
	h.created(1)
	h.take(2).Deliver(Answer{Status: Lost})
	if got := h.q.Stats.SplitRetries.Load(); got != 1 {
		t.Errorf("got %d retries of a split vote, want 1", got)
	}
}

func TestReleaseThatMayHaveAppliedIsNotFetchedAgain(t *testing.T) {
	h := newHandDriven(t, 3)
	op := h.startBrief(Swap{Key: []byte("k"), Token: []byte("t"), HasToken: true, ID: 64, Mine: Leaf{Effect: Delete}})
	answers := []Answer{withheldGrant(0), {Status: Lost}, {Status: Lost}}
	h.serve(func(i int) {
		if c := h.take(i); c.side == nil {
			c.Deliver(answers[i])
		}
	})
	if out := op.Outcome; out.Err == nil || out.Withheld != 0 {
		t.Errorf("got %d bytes withheld and error %v, want only an error", out.Withheld, out.Err)
	}
}

func TestCoalescedAcquireIsNeverShownTheStandIn(t *testing.T) {
	h := newHandDriven(t, 3)
	shows := plain("c")
	shows.Shows = true
	h.startBrief(plain("a"))
	leader, follower := h.startBrief(plain("b")), h.startBrief(shows)
	h.q.pins.add(h.q.grantNumber(Grant{[]byte("k"), standIn, 64})) // so that only the stand-in keeps it from sharing
	for range 2 {
		h.deliver(withheldGrant(64), withheldGrant(64), withheldGrant(64))
	}
	h.wantDone(2)
	h.wantDenied(leader)
	h.deliver(withheldGrant(64), withheldGrant(64), withheldGrant(64))
	if got := follower.Outcome.Withheld; got != largeSize {
		t.Errorf("got %d bytes withheld, want %d", got, largeSize)
	}
}

func TestLargeAcquireHasTimeForItsTransfer(t *testing.T) {
	h := newHandDriven(t, 3)
	op := h.start(plain(string(make([]byte, largeSize))))
	h.pass(2 * handSlack)
	for i := range 3 {
		h.created(i)
	}
	if h.wantNoCalls(); h.done != 1 || !h.q.Claim(op) {
		t.Error("the grant is renewed, which sends its value again")
	}
}

func TestAskGetsALargeValue(t *testing.T) {
	h := newHandDriven(t, 1)
	for _, step := range []*acceptor.Step{nil, {Kind: acceptor.Read}, {Kind: acceptor.Prepare}} {
		h.q.NewPoll().Ask([]byte("k"), step, time.Second, func(int, Answer) {})
		if !h.take(0).Whole {
			t.Errorf("step %+v lets the master withhold the value", step)
		}
	}
}

func TestRepairNeedsNoValueOnWhichTheMastersAgree(t *testing.T) {
	for name, test := range map[string]struct {
		id    GrantID
		third Answer
		again bool
	}{
		"one grant":      {64, withheldGrant(64), false},
		"a lost answer":  {64, Answer{Status: Lost}, true},
		"without any ID": {0, withheldGrant(0), true},
	} {
		h := newHandDriven(t, 3)
		h.q.Heal([]byte("k"))
		h.untilLook()
		h.deliver(withheldGrant(test.id), withheldGrant(test.id), test.third)
		if h.wantNoCalls(); h.looked() != test.again {
			t.Errorf("%s: got a further read: %v, want %v", name, !test.again, test.again)
		}
	}
}

func TestRepairNeverCopiesAWithheldValue(t *testing.T) {
	h := newHandDriven(t, 3)
	h.q.Heal([]byte("k"))
	for range readsBeforeRemoval {
		h.untilLook()
		if h.masters[0].calls[0].Whole {
			return // it reads the value
		}
		h.deliver(withheldGrant(64), withheldGrant(64), Answer{Status: Answered, Votes: true})
		h.wantNoCalls()
	}
	t.Error("repair does not read the value")
}

func TestRepairKeepsFewLargeValues(t *testing.T) {
	h := newHandDriven(t, 3)
	const keys = 12
	for i := range keys {
		h.q.Heal(fmt.Append(nil, i))
	}
	copied, shown := map[string]bool{}, shownValue(0)
	for ; len(h.q.healing.keys) > 0 && h.now < time.Minute; h.pass(handTimeout) {
		for i, m := range h.masters {
			if reads := slices.DeleteFunc(slices.Clone(m.calls), func(c *Call) bool { return !c.Whole }); len(reads) > 1 {
				t.Fatalf("got %d large reads in flight, want 1", len(reads))
			}
			for len(m.calls) > 0 {
				switch c := h.take(i); {
				case bytes.Equal(c.Table.Absent.Value, shown.Before.Value):
					copied[string(c.Table.Key)] = true
					c.Deliver(Answer{Status: Answered, Votes: true, Applied: true})
				case i == 2 && !copied[string(c.Table.Key)]:
					c.Deliver(Answer{Status: Answered, Votes: true})
				case !c.Whole:
					c.Deliver(withheldGrant(0))
				default:
					shown.Before.TTL = shown.End - h.now.Milliseconds()
					c.Deliver(shown)
				}
			}
		}
		kept := 0
		for _, d := range h.q.healing.keys {
			if d.saw != nil {
				kept += len(d.saw[0].token)
			}
		}
		if kept > repairBytes {
			t.Fatalf("got %d bytes between two looks, want at most %d", kept, repairBytes)
		}
	}
	if len(copied) != keys || len(h.q.healing.keys) > 0 {
		t.Errorf("got %d copies and a backlog of %d, want %d and 0", len(copied), len(h.q.healing.keys), keys)
	}
}

func TestSilentMasterDoesNotDelayAFetch(t *testing.T) {
	key := []byte("k")
	for name, swap := range map[string]Swap{
		"GET":     {Key: key, Shows: true},
		"EXPIRE":  {Key: key, Other: Leaf{Effect: Expire, TTL: 1000}},
		"acquire": {Key: key, Shows: true, Absent: Leaf{Effect: Set, Value: key, TTL: 1000}},
	} {
		h := newHandDriven(t, 3)
		op := h.startBrief(swap)
		if h.deliver(withheldGrant(64), withheldGrant(64)); h.done != 1 || op.Outcome.Withheld != largeSize {
			t.Errorf("%s: got %d outcomes and %d bytes withheld, want 1 and %d", name, h.done, op.Outcome.Withheld, largeSize)
		}
	}
}

func TestLargeLeftoverCountsAsAnotherToken(t *testing.T) {
	h := newHandDriven(t, 3)
	op := h.startBrief(Swap{Key: []byte("k"), Token: []byte("t"), HasToken: true, Alike: true, ID: 64, Mine: Leaf{Effect: Delete}})
	h.deliver(withheldGrant(0), withheldGrant(0))
	if out := op.Outcome; h.done != 1 || out.Err != nil || out.Applied {
		t.Errorf("got %d outcomes, error %v and Applied %v, want a denial", h.done, out.Err, out.Applied)
	}
}
