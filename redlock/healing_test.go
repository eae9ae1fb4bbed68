package redlock

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"redlock-proxy/redlock/membership"
)

// looks lets time pass until the masters are asked what they hold at k, and answers with
// a word for each: "a9" is token a that ends at 9 s ("a0": never), "-" nothing, "?" no answer. It
// returns what is sent to them then: "2+a" gives a to the last one, "2-a9" removes it
// there, "2>a" makes it live longer. It is "no look" if they are not asked.
func (h *handDriven) looks(answers string) string {
	h.t.Helper()
	if !h.looked() {
		return "no look"
	}
	for i, word := range strings.Fields(answers) {
		switch c, a := h.take(i), (Answer{Status: Answered, Votes: true}); {
		case classify(c.Table) != classRead || c.side == nil:
			h.t.Fatalf("m%d got %+v, want a look", i, c.Table)
		case word == "?":
			c.Deliver(Answer{Status: Lost})
		case word != "-":
			var seconds int64
			fmt.Sscan(word[1:], &seconds)
			a.End = seconds * 1000
			a.Before = State{Kind: Text, Value: []byte(word[:1]), TTL: a.End - h.now.Milliseconds()}
			if seconds == 0 {
				a.End, a.Before.TTL = -1, NoTTL
			}
			fallthrough
		default:
			c.Deliver(a)
		}
	}
	return h.changes()
}

// looked lets time pass until the masters are asked what they hold, and reports whether
// they are.
func (h *handDriven) looked() bool {
	for range 100 {
		if len(h.masters[0].calls) > 0 {
			return true
		}
		h.pass(10 * time.Millisecond)
	}
	return false
}

func (h *handDriven) untilLook() {
	h.t.Helper()
	if !h.looked() {
		h.t.Fatal("no look")
	}
}

// changes takes what is sent to masters to heal them.
func (h *handDriven) changes() string {
	var all []string
	for i, m := range h.masters {
		for _, c := range m.calls {
			switch t := c.Table; {
			case t.Absent.Effect == Set:
				all = append(all, fmt.Sprintf("%d+%s", i, t.Absent.Value))
			case t.Mine.Effect == Delete:
				all = append(all, fmt.Sprintf("%d-%s%d", i, t.Token, c.End/1000))
			case t.Mine.Effect == Expire:
				all = append(all, fmt.Sprintf("%d>%s", i, t.Token))
			}
		}
		m.calls = nil
	}
	return strings.Join(all, " ")
}

func TestMastersThatDifferAreHealed(t *testing.T) {
	for _, tt := range []struct {
		name  string
		looks []string // what each look sees: what follows
	}{
		{"all alike", []string{"a90 a90 a90:", ":no look"}},
		{"one lacks a lock", []string{"a90 a90 -:", "a90 a90 -:2+a", "a90 a90 a90:", ":no look"}},
		{"one missed an extend", []string{"a90 a90 a30:2>a", "a90 a90 a90:", ":no look"}},
		{"one missed a release", []string{"- - a90:", "- - a90:", "- - a90:2-a90", "- - -:", ":no look"}},
		{"one missed both", []string{"b90 b90 a80:", "b90 b90 a80:", "b90 b90 a80:2-a80", "b90 b90 -:2+b", "b90 b90 b90:", ":no look"}},
		{"nobody has a majority", []string{"a90 b91 c92:", "a90 b91 c92:", "a90 b91 c92:0-a90 1-b91 2-c92", "- - -:"}},
		{"a copy is renewed between two looks", []string{"- - a80:", "- - a80:", "- - a90:", "- - a90:", "- - a90:2-a90"}},
		{"a lock is being released between two looks", []string{"- a90 a90:", "- - a90:", "- - a90:", "- - a90:2-a90"}},
		{"the silent one may decide it", []string{"a90 - ?:", "a90 - ?:", "a90 - a90:", "a90 - a90:1+a"}},
		{"the silent one does not decide it", []string{"a90 a90 ?:", "a90 a90 -:2+a"}},
		{"what no proxy has made", []string{"a0 - -:", ":no look"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newHandDriven(t, 3)
			h.q.doubt([]byte("k"), 0)
			for i, look := range tt.looks {
				saw, want, _ := strings.Cut(look, ":")
				if got := h.looks(saw); got != want {
					t.Errorf("look %d sees %s: got %q, want %q", i+1, saw, got, want)
				}
			}
		})
	}
}

func TestKeysWaitForMastersThatAreAway(t *testing.T) {
	h := newHandDriven(t, 3)
	h.masters[2].down = "it hangs"
	h.grantedAtTwo()
	if got := h.looks(""); got != "no look" {
		t.Errorf("looked at while a master is away: %s", got)
	}
	h.masters[2].down = ""
	h.looks("a30 a30 -")
	if got := h.looks("a30 a30 -"); got != "2+a" {
		t.Errorf("got %q", got)
	}
}

// A key that does not heal is looked at ever less often, but at once when a master is back.
func TestKeysAreLookedAtWhenAMasterIsBack(t *testing.T) {
	h := newHandDriven(t, 3)
	h.masters[2].down = "it restarts"
	h.q.doubt([]byte("k"), 0)
	for i := 0; h.looks("a90 -") != "no look"; i++ {
		if i == 100 {
			t.Fatal("it is looked at all the time")
		}
	}
	h.masters[2].down = ""
	if got := h.looks("a90 - a90"); got == "no look" {
		t.Error("not looked at for a second after the master is back")
	}
}

// grantedAtTwo acquires a lock at two masters and hands it over.
func (h *handDriven) grantedAtTwo() {
	h.t.Helper()
	op := h.start(acquireOf("a"))
	h.created(0)
	h.created(1)
	if !h.q.Claim(op) {
		h.t.Fatal("not granted")
	}
	h.q.Settle(op)
}

// A master that hangs executes what it was sent when it goes on, long after its
// connection was given up and the acquire failed (pitfalls 14 and 15). But if another
// client uses the same token, and asked in the same millisecond, that is its lock.
func TestCopiesOfAFailedAcquireAreRemovedThoughAMajorityHasThem(t *testing.T) {
	for first, want := range map[string]string{"": fmt.Sprintf("1-a%d 2-a%[1]d", Forever/1000), "a": "0+a"} {
		h := newHandDriven(t, 3)
		h.start(endlessAcquireOf("a"))
		call := h.masters[0].calls[0]
		end := call.EndOf(call.Table.Absent.TTL)
		h.pass(handTimeout - 22*time.Millisecond) // too late to learn the outcome
		if first == "" {
			h.take(0).Deliver(Answer{Status: Answered, Votes: true})
		} else {
			h.holds(0, first)
		}
		for i := 1; i < 3; i++ {
			h.take(i).Deliver(Answer{Status: Lost})
		}
		h.wantDone(1)
		var got string
		for range 2 {
			for range 100 {
				if h.pass(10 * time.Millisecond); len(h.masters[0].calls) > 0 {
					break
				}
			}
			h.absent(0)
			for i := 1; i < 3; i++ {
				h.take(i).Deliver(Answer{Status: Answered, Votes: true, End: end, Before: State{Kind: Text, Value: []byte("a"), TTL: 30_000}})
			}
			if got = h.changes(); got != "" {
				break
			}
		}
		if got != want {
			t.Errorf("master 1 has shown %q: got %q, want %q", first, got, want)
		}
	}
}

func TestRoundsThatLeaveKeysInDoubt(t *testing.T) {
	for _, tt := range []struct {
		swap  Swap
		votes string // - absent, a that token, ? no answer, ! too late
		doubt bool
	}{
		{acquireOf("a"), "---", false},
		{acquireOf("a"), "--b", true},
		{acquireOf("a"), "--?", true},
		{acquireOf("a"), "bbb", false},
		{acquireOf("a"), "bb-", true},
		{releaseOf("a"), "aaa", false},
		{releaseOf("a"), "aa!", true},
		{releaseOf("a"), "aa-", true}, // an acquire may still be on its way there
		{extendOf("a"), "aaa", false},
		{extendOf("a"), "aa-", true},
		{extendOf("a"), "aa?", true},
	} {
		h := newHandDriven(t, 3)
		op := h.start(tt.swap)
		for i, v := range tt.votes {
			switch c := h.take(i); {
			case v == '?':
				c.Deliver(Answer{Status: Lost})
			case v == '!':
				c.Deliver(Answer{Status: Failed, Reason: ReasonTooLate})
			case v == '-':
				c.Deliver(Answer{Status: Answered, Votes: true, Applied: c.Table.Absent.writes()})
			default:
				st := State{Kind: Text, Value: []byte(string(v)), TTL: 1000}
				mine := c.Table.Case(&st) == CaseMine
				c.Deliver(Answer{Status: Answered, Votes: true, Mine: mine, Applied: mine, Before: st})
			}
			if h.done == 1 && op.Outcome.Applied && h.q.Claim(op) {
				h.q.Settle(op)
			}
		}
		if got := len(h.q.healing.keys) > 0; got != tt.doubt {
			t.Errorf("class %d, votes %s: in doubt %v, want %v", classify(&tt.swap), tt.votes, got, tt.doubt)
		}
	}
}

// A lock is released while a master is given its copy, and another one misses the release.
func TestWhatWasGivenIsTakenBackIfTheOthersDoNotHoldItAnyMore(t *testing.T) {
	for _, tt := range []struct {
		token    string
		released bool
		silent   bool // the released master misses the next look
		want     string
	}{
		{"a", true, false, "2-a90"},
		{"a", true, true, "2-a90"},
		{"a", false, false, ""},
		{"a", false, true, ""},
		{"", true, false, "2-90"},
	} {
		h := newHandDriven(t, 3)
		h.q.doubt([]byte("k"), 0)
		held := func(i int, end int64) {
			h.take(i).Deliver(Answer{Status: Answered, Votes: true, End: end, Before: State{Kind: Text, Value: []byte(tt.token), TTL: end - h.now.Milliseconds()}})
		}
		for range 2 {
			h.untilLook()
			held(0, 90_000)
			held(1, 90_000)
			h.absent(2)
		}
		gift := h.take(2)
		gift.Deliver(Answer{Status: Answered, Votes: true, Applied: true})
		h.untilLook()
		if tt.silent {
			h.take(0).Deliver(Answer{Status: Lost})
			held(1, 90_000)
			held(2, gift.EndOf(gift.Table.Absent.TTL))
			h.untilLook()
		}
		if tt.released {
			h.absent(0)
		} else {
			held(0, 90_000)
		}
		held(1, 90_000)
		held(2, gift.EndOf(gift.Table.Absent.TTL))
		if got := h.changes(); got != tt.want {
			t.Errorf("%q, released %v: got %q, want %q", tt.token, tt.released, got, tt.want)
		}
	}
}

// The masters that decide need not be the first ones that this proxy knows.
func TestWhatAMasterHeldThatHasLostItsVoteSinceDoesNotCount(t *testing.T) {
	h := newHandDriven(t, 4)
	h.q.SetVoters(&membership.Voters{Masters: []int{0, 1, 3}, Names: []string{"m0", "m1", "m3"}, Set: "changed"})
	h.q.doubt([]byte("k"), 0)
	held := Answer{Status: Answered, Votes: true, End: 90_000, Before: State{Kind: Text, Value: []byte("a"), TTL: 90_000}}
	for range 2 {
		h.untilLook()
		h.take(3).Deliver(held)
		h.q.revocations.Revoke(3)
		h.take(0).Deliver(held)
		h.absent(1)
	}
	if got := h.changes(); got != "" {
		t.Errorf("got %q", got)
	}
}

func TestKeysDoNotWaitForAMasterThatIsAwayIfOthersDiffer(t *testing.T) {
	h := newHandDriven(t, 3)
	h.masters[2].down = "it hangs"
	h.q.doubt([]byte("k"), 0)
	h.q.doubt([]byte("k"), 1<<2)
	h.untilLook()
}

func TestKeysDoNotWaitForAMasterThatHasLeft(t *testing.T) {
	h := newHandDriven(t, 4)
	h.masters[3].down = "gone for good"
	h.q.doubt([]byte("k"), 1<<3)
	if got := h.looks(""); got != "no look" {
		t.Errorf("looked at while it is away: %s", got)
	}
	h.q.SetVoters(&membership.Voters{Masters: []int{0, 1, 2}, Names: []string{"m0", "m1", "m2"}, Set: "changed"})
	h.untilLook()
}

// A look that was under way when an attempt failed tells nothing of its copies.
func TestCopiesOfFailedAttemptsAreLookedForAnew(t *testing.T) {
	h := newHandDriven(t, 3)
	h.q.doubt([]byte("k"), 0)
	for len(h.masters[0].calls) == 0 {
		h.pass(10 * time.Millisecond)
	}
	h.absent(0)
	h.absent(1)
	h.pass(10 * time.Millisecond)
	h.q.doubt([]byte("k"), 1<<1, tombstone{master: 1, token: "a", end: 90_000})
	h.absent(2)
	if got := h.looks("- a90 a90"); got != "1-a90" {
		t.Errorf("got %q", got)
	}
}

// What is left of a released lock goes at the first look, unless the token is in use again.
func TestWhatIsLeftOfAReleasedLockIsRemoved(t *testing.T) {
	for _, tt := range []struct{ again, want string }{
		{"never", "2-a80"},
		{"before the last master answers the release", "2>a"},
		{"behind it", "2>a"},
	} {
		h := newHandDriven(t, 3)
		again := func(when string) {
			if tt.again == when {
				h.start(acquireOf("a"))
				h.created(0)
				h.created(1)
				h.holds(2, "a")
			}
		}
		h.start(releaseOf("a"))
		h.mine(0, 1000, true)
		h.absent(1)
		missed := h.take(2)
		again("before the last master answers the release")
		missed.Deliver(Answer{Status: Lost})
		again("behind it")
		saw := "a90 a90 a80"
		if tt.again == "never" {
			saw = "- - a80"
		}
		if got := h.looks(saw); got != tt.want {
			t.Errorf("token used again %s: got %q, want %q", tt.again, got, tt.want)
		}
	}
}

// A master that hangs executes what took a lock when the lock has long been released.
func TestWhatTakesAReleasedLockLateIsRemoved(t *testing.T) {
	h := newHandDriven(t, 3)
	h.grantedAtTwo()
	h.pass(time.Millisecond)
	h.start(releaseOf("a"))
	h.mine(0, 1000, true)
	h.mine(1, 1000, true)
	taking := h.take(2)
	h.take(2).Deliver(Answer{Status: Unsent})
	taking.Deliver(Answer{Status: Answered, Votes: true, Applied: true})
	if got := h.looks("- - a30"); got != "2-a30" {
		t.Errorf("got %q", got)
	}
}

// owed is of how many keys each master may have missed something, and since when of the oldest.
func (h *handDriven) owed() (keys [3]int, since [3]time.Duration) {
	h.q.Owed(func(master int, at time.Duration) {
		if keys[master]++; keys[master] == 1 || at < since[master] {
			since[master] = at
		}
	})
	return keys, since
}

func TestWhatIsOwedIsCounted(t *testing.T) {
	h := newHandDriven(t, 3)
	h.masters[1].down = "down"
	for i := range maxAwaiting + 3 {
		h.q.doubt(fmt.Append(nil, i), 1<<1)
	}
	h.pass(100 * time.Millisecond)
	h.wantNoCalls()
	if owed, _ := h.owed(); owed[0] != 0 || owed[1] != maxAwaiting || h.q.Stats.NotOwed.Load() != 3 {
		t.Errorf("%d are owed and %d were dropped, want %d to the second and 3", owed, h.q.Stats.NotOwed.Load(), maxAwaiting)
	}
	h.q.doubt([]byte("k"), 1<<0, tombstone{master: 0, token: "a", end: 90_000}) // it can be healed now
	h.q.doubt([]byte("l"), 0)
	if got := len(h.q.healing.keys); got != maxAwaiting+2 {
		t.Errorf("%d are remembered, want %d", got, maxAwaiting+2)
	}
}

// A master that answers is owed something, too, until it has it; another one that was
// away for a while is owed nothing any more.
func TestHowLongSomethingIsOwed(t *testing.T) {
	h := newHandDriven(t, 3)
	h.masters[1].down = "down"
	h.q.doubt([]byte("k"), 1<<1)
	h.pass(time.Second)
	h.masters[1].down = ""
	h.looks("a90 a90 -")
	began := h.now
	for range 3 {
		h.looks("a90 a90 -")
		if owed, since := h.owed(); owed[1] != 0 || owed[2] != 1 || since[2] != began {
			t.Errorf("%d are owed since %v, want one to the third since %v", owed, since, began)
		}
	}
	h.looks("a90 a90 a90")
	if owed, _ := h.owed(); owed[2] != 0 {
		t.Errorf("%d are owed at the end", owed)
	}
}

// A lock has no grant ID on a majority, so a release leaves the last copy.
func TestReleaseHandsACopyThatKeptItsIDToRepair(t *testing.T) {
	for tagged := range 3 {
		h := newHandDriven(t, 3)
		h.start(releaseOf("a"))
		h.mine((tagged+1)%3, 30_000, true)
		h.mine((tagged+2)%3, 30_000, true)
		h.hasGrant(tagged, 1<<20)
		if h.wantDone(1); !h.looked() {
			t.Errorf("the copy on m%d is not repaired", tagged)
		}
	}
}
