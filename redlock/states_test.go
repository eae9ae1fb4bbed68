package redlock

import "testing"

// saw has master i answer that it saw the value, or nothing, and did what the table
// says then.
func (h *handDriven) saw(i int, value string) {
	h.t.Helper()
	c := h.take(i)
	a := Answer{Status: Answered, Votes: true}
	if value != "" {
		a.Before = State{Kind: Text, Value: []byte(value), TTL: 20_000}
	}
	a.Mine, a.Applied = c.Table.Case(&a.Before) == CaseMine, c.Table.Leaf(c.Table.Case(&a.Before)).writes()
	c.Deliver(a)
}

// Votes count together only if the masters were in the same state, or did the same.
func TestWhatAMasterMissedIsNotTakenForTheState(t *testing.T) {
	const held, free = CaseOther, CaseAbsent
	set := Leaf{Effect: Set, Value: []byte("b"), TTL: 30_000}
	setNXAndExpire := Swap{Key: []byte("k"), Absent: set, Other: Leaf{Effect: Expire, TTL: 30_000}}
	getSet := Swap{Key: []byte("k"), Absent: set, Other: set}
	expire := Swap{Key: []byte("k"), Other: Leaf{Effect: Expire, TTL: 30_000}}
	for name, test := range map[string]struct {
		swap    Swap
		saw     []string // by the masters, in the order of their answers
		want    Case
		applied bool
	}{
		"SETNX and PEXPIRE of a lock that one master missed": {setNXAndExpire, []string{"", "a", "a"}, held, true},
		"the same, missed by the last":                       {setNXAndExpire, []string{"a", "a"}, held, true},
		"SETNX and PEXPIRE beside a leftover":                {setNXAndExpire, []string{"a", "", ""}, free, true},
		"GETSET of a lock that one master missed":            {getSet, []string{"", "a", "a"}, held, true},
		"GETSET beside a leftover":                           {getSet, []string{"a", "", ""}, free, true},
		"PEXPIRE of leftovers":                               {expire, []string{"a", "c", ""}, free, false},
		"PEXPIRE of a lock that one master missed":           {expire, []string{"", "a", "a"}, held, true},
		"a release that is told who holds the lock":          {releaseOf("b"), []string{"", "a", "a"}, held, false},
		"a release that is told that nobody does":            {releaseOf("b"), []string{"a", "", ""}, free, false},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHandDriven(t, 3)
			op := h.start(test.swap)
			for i, value := range test.saw {
				h.wantDone(0)
				h.saw(i, value)
			}
			if test.swap.extendsRival() && test.want == held { // a second round extends the lock
				h.wantDone(0)
				for i := range test.saw {
					h.saw(i, test.saw[i])
				}
			}
			h.wantDone(1)
			if out := &op.Outcome; out.Err != nil || out.Case != test.want || out.Applied != test.applied {
				t.Errorf("got %+v, want case %d, applied %v", out, test.want, test.applied)
			}
		})
	}
}

// PEXPIRE of a lock behind a SETNX that was denied: the third master extends it, too.
func TestWhatIsDoneToSomebodyElsesKeyIsDoneEverywhere(t *testing.T) {
	for _, effect := range []Effect{Expire, Keep} {
		h := newHandDriven(t, 3)
		h.start(Swap{Key: []byte("k"), Absent: Leaf{Effect: Set, Value: []byte("b"), TTL: 30_000}, Other: Leaf{Effect: effect, TTL: 30_000}})
		h.saw(0, "a")
		h.saw(1, "a")
		if effect == Expire { // in the second round
			h.take(2)
			h.saw(0, "a")
			h.saw(1, "a")
		}
		h.wantDone(1)
		if got, want := h.take(2).Wanted(), effect == Expire; got != want {
			t.Errorf("effect %d: the third master is sent it: %v, want %v", effect, got, want)
		}
	}
}

// Three contenders through three proxies: none may be told that the key was free.
func TestAGetSetThatNobodyCanNameTheStateOfIsAnError(t *testing.T) {
	h := newHandDriven(t, 3)
	set := Leaf{Effect: Set, Value: []byte("b"), TTL: 30_000}
	op := h.start(Swap{Key: []byte("k"), Absent: set, Other: set})
	h.saw(0, "")
	h.saw(1, "a")
	h.saw(2, "c")
	h.wantUndo(0).Deliver(Answer{Status: Answered, Votes: true, Mine: true, Applied: true})
	if op.Outcome.Err == nil {
		t.Errorf("got %+v, want an error", op.Outcome)
	}
}

func TestAnAnswerThatNamesNoStateWaitsForNone(t *testing.T) {
	set := Leaf{Effect: Set, Value: []byte("b"), TTL: 30_000}
	release := releaseOf("b")
	release.Alike = true
	for _, s := range []Swap{{Key: []byte("k"), Absent: set, Other: set, Alike: true}, release} {
		h := newHandDriven(t, 3)
		h.start(s)
		h.saw(0, "")
		h.saw(1, "a")
		h.wantDone(1)
	}
}

// An operation that is sent after an acquire takes effect after it, as on one Redis.
func TestLaterOperationsDoNotInvalidateAnAcquire(t *testing.T) {
	set := Leaf{Effect: Set, Value: []byte("b"), TTL: 30_000}
	overwrite := Swap{Key: []byte("k"), Absent: set, Other: set, Alike: true}
	for name, test := range map[string]struct {
		first, second Swap
	}{
		"two SETs":                           {overwrite, overwrite},
		"a SET behind an acquire":            {acquireOf("a"), overwrite},
		"a release of the same token":        {acquireOf("a"), releaseOf("a")},
		"a release of another one":           {acquireOf("a"), releaseOf("b")},
		"a release of what a SET has stored": {overwrite, releaseOf("b")},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHandDriven(t, 3)
			op := h.start(test.first)
			h.start(test.second)
			h.saw(0, "")
			h.saw(1, "")
			h.wantDone(1)
			if !h.q.Claim(op) {
				t.Error("not granted")
			}
		})
	}
}
