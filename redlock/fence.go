package redlock

import (
	"sync"

	"redlock-proxy/redlock/membership"
)

// A client that was paused goes on writing when its lock has long lapsed. Only the
// storage that it writes to can refuse that, by a fencing number that grows with every
// holder.
//
// A master gives a lock's number only to the token that holds the lock there, and only a
// larger one than it gave before. A number counts that a quorum has given. Any two
// quorums share a master: that has given both, so the later holder's is larger. A
// master that gets its locks back exceeds whatever its peers have given, and numbers are the time in microseconds, so they grow where
// a majority has forgotten the last ones, too.

// Numbering asks a master for the number of a lock.
type Numbering struct {
	Key, Token []byte
	Number     int64 // what it gets if it has none,
	Anew       bool  // or in any case
	Draw       bool  // issue Number for the key, whoever holds it, and tag no lock
}

// Numbered is the answer.
type Numbered struct {
	Votes  bool
	Reason string // why it does not
	Mine   bool   // the token holds the lock
	Given  bool   // number is that of the lock; else it has none, as this one was given before
	Number int64
	ID     GrantID // of the copy that holds the token
}

// Numberer is a [Master] that gives numbers.
type Numberer interface {
	// Fence calls answer once, not from within.
	Fence(n Numbering, answer func(Numbered))
}

// fencing is one question for a number.
type fencing struct {
	Poll
	done func(number int64, err error)

	mu      sync.Mutex
	ask     Numbering
	try     int
	answers []Numbered // by place
	silent  int        // of them
	over    bool
}

// Fence finds the number of a lock that the token holds: the same again as long as it
// does, a larger one for every later holder. done gets it once, or 0 if
// the token does not hold the lock, or an error if nothing is known. taken says that the
// lock has just been taken: then it has no number, even if it looks like one before.
func (q *Quorum) Fence(key, token []byte, taken bool, done func(number int64, err error)) {
	q.number(Numbering{Key: key, Token: token, Anew: taken}, done)
}

// Draw gets a new fencing token for a key from a quorum. It exceeds all earlier ones of the
// key. Draw neither checks nor tags a holder: the caller confirms the holder afterwards.
func (q *Quorum) Draw(key []byte, done func(int64, error)) {
	q.number(Numbering{Key: key, Draw: true}, done)
}

func (q *Quorum) number(ask Numbering, done func(int64, error)) {
	f := &fencing{Poll: *q.NewPoll(), done: done, ask: ask}
	q.gate.Enter(f.began)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.send(q.wall())
}

// maxDrawLead is how many microseconds distinctDraw may add. It keeps a key whose tokens are
// ahead of the clock from raising those of other keys.
const maxDrawLead = 1000

// distinctDraw raises a proposed token above the previous proposal. Masters issue a token only
// once, so concurrent draws of the same token would succeed one per round.
func (q *Quorum) distinctDraw(least int64) int64 {
	for {
		last, number := q.lastDraw.Load(), least
		if least <= last && last-least < maxDrawLead {
			number = last + 1
		}
		if q.lastDraw.CompareAndSwap(last, number) {
			return number
		}
	}
}

// send asks all masters. f.mu is locked.
func (f *fencing) send(number int64) {
	if f.ask.Draw {
		number = f.q.distinctDraw(number)
	}
	f.ask.Number, f.voters, f.try = number, f.q.voters.Load(), f.try+1
	f.answers, f.silent = make([]Numbered, len(f.voters.Masters)), len(f.voters.Masters)
	try, q := f.try, f.q
	q.clock.AfterFunc(min(q.times.Timeout(), f.began+q.times.Command()-q.clock.Now()), func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if try == f.try && !f.over {
			f.silent = 0
			f.decide()
		}
	})
	for place, k := range f.voters.Masters {
		if k == membership.Nobody {
			f.answers[place].Reason, f.silent = membership.ReasonUnknownMember, f.silent-1
			continue
		}
		f.q.masters[k].(Numberer).Fence(f.ask, func(a Numbered) { f.answered(try, place, a) })
	}
}

func (f *fencing) answered(try, place int, a Numbered) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if try != f.try || f.over {
		return
	}
	if !f.voters.ValidUnder(f.q.voters.Load()) {
		a.Votes, a.Reason = false, membership.ReasonVotersChanged
	}
	f.answers[place], f.silent = a, f.silent-1
	f.decide()
}

// decide counts the answers that are there.
func (f *fencing) decide() {
	mine, unknown, largest := 0, 0, int64(0)
	for i, a := range f.answers {
		switch {
		case !a.Votes:
			unknown++
			continue
		case !a.Mine:
			continue
		}
		copies, numbered := f.agree(i)
		mine, largest = max(mine, copies), max(largest, a.Number)
		if a.Given && numbered >= f.voters.Need() {
			f.finish(a.Number, nil)
			return
		}
	}
	// A change voids the votes. A draw belongs to a write of the register, which outlasts the change.
	mayBeChanging := (f.ask.Draw || f.q.clock.Now() < f.began+f.q.times.MembershipChange()) && f.q.ExpectsQuorum()
	switch {
	case mine+unknown < f.voters.Need():
		f.finish(0, nil)
	case f.silent > 0 && (!f.ask.Draw || mine < f.voters.Need()): // another draw is quicker than a stalled master
	case mine >= f.voters.Need(): // some have given another number, or a larger one to somebody else
		f.ask.Anew = true
		f.send(max(largest+1, f.q.wall()))
	case len(f.answers)-unknown < f.voters.Need() && !mayBeChanging || !f.awaitCopy():
		f.finish(0, f.noQuorum())
	}
}

// awaitCopy asks again after a pause, and reports false if there is no time for that. Requests do
// not queue behind acquires, so a master may answer before it has received the lock. The deciding
// copy may also be on a master that has stalled.
func (f *fencing) awaitCopy() bool {
	waited := f.q.clock.Now() - f.began
	pause := min(max(waited/2, f.q.times.Reread()), f.q.backoff())
	if waited+pause >= f.q.times.Command() {
		return false
	}
	f.try++ // neither a late answer nor the timeout may decide this try again
	f.q.clock.AfterFunc(pause, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if !f.over {
			f.send(max(f.ask.Number+1, f.q.wall()))
		}
	})
	return true
}

// agree is how many masters hold the same grant as the one in place i, and how many of
// them have given it the same number.
func (f *fencing) agree(i int) (copies, numbered int) {
	for _, a := range f.answers {
		if !a.Votes || !a.Mine || !f.answers[i].ID.includes(a.ID) {
			continue
		}
		if copies++; a.Given && a.Number == f.answers[i].Number {
			numbered++
		}
	}
	return copies, numbered
}

func (f *fencing) finish(number int64, err error) {
	if !f.over {
		f.over = true
		f.q.gate.Leave(err == nil, f.began, f.q.RoundTrip(), f.q.Slack(Forever))
		f.done(number, err)
	}
}

func (f *fencing) noQuorum() error {
	e := &NoQuorumError{Masters: len(f.answers), Need: f.voters.Need()}
	for place, a := range f.answers {
		switch {
		case a.Votes:
			e.Answered++
			if a.Mine {
				e.Applied++
			}
		case a.Reason == "":
			e.Missing = append(e.Missing, f.voters.Names[place]+": no answer in time")
		default:
			e.Missing = append(e.Missing, f.voters.Names[place]+": "+a.Reason)
			if f.q.responsive(f.voters, place, nil, true) {
				e.Responsive++
			}
		}
	}
	return e
}
