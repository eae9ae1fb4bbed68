// Package acceptor is what a master does for a register: it is the acceptor of Paxos,
// and holds a [Record] for each group of keys. A [Step] changes it in one go. Masters in
// memory and the simulation take steps here; real ones by register.lua in package
// masters, which has the same rules:
//
//   - A promise is a ballot: a step with a lower one is refused.
//   - Who was promised something has a moment to make use of it: other proxies are
//     refused meanwhile. Else two of them would keep each other from it for long.
//   - An accept may rest on what was promised ahead. Where that is gone, the next ballot is
//     promised instead.
//   - Where there is nothing, a promise makes a record of its own.
//   - A string is somebody's plain lock. Nothing is promised there. An accept replaces it,
//     because a quorum has promised then: no plain lock can have a quorum of its own, and
//     the string is what is left of an attempt that failed.
//   - Everything else at the key is not ours, and stays.
package acceptor

import (
	"cmp"
	"strconv"
	"time"
)

// Ballot orders the steps of all proxies. No two attempts have the same one.
type Ballot struct {
	Time  int64 // microseconds: the time of day, or later if a later one was seen
	Proxy uint64
}

// Compare is negative if b is lower than c, and 0 if they are the same.
func (b Ballot) Compare(c Ballot) int {
	return cmp.Or(cmp.Compare(b.Time, c.Time), cmp.Compare(b.Proxy, c.Proxy))
}

// Less reports whether b is lower than c.
func (b Ballot) Less(c Ballot) bool { return b.Compare(c) < 0 }

// Max returns the higher of two ballots.
func (b Ballot) Max(c Ballot) Ballot {
	if b.Less(c) {
		return c
	}
	return b
}

// The digits of a ballot. All have as many, so they compare as text.
const (
	timeDigits  = 16
	proxyDigits = 20
)

// String is the form in which masters store it: empty for the zero value.
func (b Ballot) String() string { return string(b.Append(make([]byte, 0, timeDigits+proxyDigits))) }

// Append appends what String returns.
func (b Ballot) Append(dst []byte) []byte {
	if b == (Ballot{}) {
		return dst
	}
	var text [timeDigits + proxyDigits]byte
	spell(text[:timeDigits], uint64(b.Time))
	spell(text[timeDigits:], b.Proxy)
	return append(dst, text[:]...)
}

// spell fills dst, whose length is a multiple of four, with the last digits of n. Each division of n
// waits for the previous one, so it yields four digits.
func spell(dst []byte, n uint64) {
	for i := len(dst); i >= 4; i, n = i-4, n/10_000 {
		four, digits := uint32(n%10_000), dst[i-4:i]
		high, low := byte(four/100), byte(four%100)
		digits[0], digits[1], digits[2], digits[3] = '0'+high/10, '0'+high%10, '0'+low/10, '0'+low%10
	}
}

// ParseBallot reads what String has made.
func ParseBallot(text string) (b Ballot, ok bool) {
	if text == "" {
		return b, true
	}
	if len(text) != timeDigits+proxyDigits {
		return b, false
	}
	at, err1 := strconv.ParseInt(text[:timeDigits], 10, 64)
	proxy, err2 := strconv.ParseUint(text[timeDigits:], 10, 64)
	return Ballot{at, proxy}, err1 == nil && err2 == nil
}

// Kind is what a step does.
type Kind byte

// The kinds of steps.
const (
	Read    Kind = 'r'
	Prepare Kind = 'p' // promise to refuse lower ballots
	Accept  Kind = 'a' // take a value
)

// Step is asked of a master. It is not modified on its way.
type Step struct {
	Kind   Kind
	Ballot Ballot
	Life   int64 // milliseconds: after a Prepare the record lives at least so long, after an Accept just so long

	Hold time.Duration // of a promise: how long other proxies are refused that come later

	// A Read or Prepare shows the copies at Keys and at the group's name. With Freezes, a
	// Prepare, even a refused one, and a successful Accept freeze them: see freeze.go.
	// An Accept that is not done shows the copy at the group's name.
	Keys    []Key
	Freezes bool

	OmitsValue bool // a Read need not show the value or the tokens

	// Of an Accept.
	Value []byte
	Age   time.Duration // so long ago TTLs in it began
	Locks int64         // milliseconds until the last key in it has ended
	Next  Ballot        // to be promised with it, if not zero
	Ahead bool          // it rests on such a promise: where that is gone it is a Prepare of Next
	Carry Carry         // for age inheritance
}

// Carry holds the parameters of age inheritance. It lets a master correct the Age of a value
// from the one that it replaces.
type Carry struct {
	From Ballot        // of the replaced value
	Aged time.Duration // what was subtracted from its TTLs
	Most time.Duration // the largest correction; 0 for none
}

// born returns when the TTLs of an accepted value began, on a master that held old.
func (s *Step) born(old *Record, now int64) int64 {
	born := now - s.Age.Microseconds()
	if c := &s.Carry; c.From == old.Accepted {
		return max(min(old.Born+c.Aged.Microseconds(), born), born-c.Most.Microseconds())
	}
	return born
}

// Held is what is at the key of a group.
type Held uint8

// What may be there.
const (
	Nothing Held = iota
	Ours         // a record
	Text         // a string: a plain lock
	Foreign      // anything else
)

// Record is what a master holds for a group.
type Record struct {
	Promised Ballot
	Accepted Ballot // of Value; zero if there is none
	Born     int64  // microseconds on the master's clock: TTLs in Value began then
	Value    []byte
	Held     int64 // on the master's clock: until then Promised may be made use of
}

// Answer is what a master says to a step: whether it was done, and what was there before,
// unless a value was accepted.
type Answer struct {
	Held    Held
	Done    bool
	Instead bool // an Accept was not done, but its next ballot is promised
	Record
	Age time.Duration // of Value

	Copies []Copy
}

// Take takes a step at a time of the master's clock in microseconds, where it holds r if
// held is Ours. It returns what is there then, if that has changed.
func (s *Step) Take(held Held, r Record, now int64) (next Record, changed bool, a Answer) {
	a = Answer{Held: held}
	if held == Ours {
		a.Record, a.Age = r, time.Duration(now-r.Born)*time.Microsecond
	}
	switch {
	case held == Foreign, held == Text && (s.Kind != Accept || s.Ahead):
	case s.Kind == Read:
		a.Done = true
	case s.Ahead && s.Ballot != a.Promised:
		if s.Next != (Ballot{}) {
			p := Step{Kind: Prepare, Ballot: s.Next, Hold: s.Hold}
			next, changed, a = p.Take(held, r, now)
			a.Done, a.Instead = false, a.Done
		}
	case s.Ballot.Less(a.Promised), s.Kind == Prepare && held == Ours && r.isHeld(s.Ballot.Proxy, now):
	case s.Kind == Prepare:
		next, changed, a.Done = a.Record, true, true
		if next.Held == 0 || next.Promised.Proxy != s.Ballot.Proxy {
			next.Held = now + s.Hold.Microseconds() // else it has had its moment
		}
		next.Promised = s.Ballot
	default:
		next, changed = Record{s.Ballot.Max(s.Next), s.Ballot, s.born(&a.Record, now), s.Value, 0}, true
		a = Answer{Held: held, Done: true}
	}
	return next, changed, a
}

// isHeld reports whether another proxy still has time to make use of a promise.
func (r *Record) isHeld(proxy uint64, now int64) bool {
	return r.Promised != r.Accepted && r.Promised.Proxy != proxy && now < r.Held && r.Held < now+longestHold
}

// longestHold is how long a promise is held at most, in microseconds. What seems to be held for
// longer was so before the master's clock was set back.
const longestHold = 10_000_000

// Merge is what a master gets of two records that its peers hold, or they and itself, if
// it may have lost its own: neither forgets a promise, and the later value stays.
func (r Record) Merge(o Record) Record {
	promised := r.Promised.Max(o.Promised)
	if c := r.Accepted.Compare(o.Accepted); c < 0 || c == 0 && o.Born < r.Born {
		r = o
	}
	r.Promised, r.Held = promised, 0
	return r
}
