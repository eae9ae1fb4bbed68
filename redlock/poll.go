package redlock

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"redlock-proxy/redlock/membership"
	"redlock-proxy/redlock/register/acceptor"
)

// Poll asks the masters that decide for the steps of a register: see package register.
// What they promise in one step holds in the next, so all of a poll counts only as long
// as the same masters decide, and none of them has lost its vote.
type Poll struct {
	q      *Quorum
	voters *membership.Voters
	began  time.Duration
}

// NewPoll begins a poll of those that decide at present.
func (q *Quorum) NewPoll() *Poll { return &Poll{q, q.voters.Load(), q.clock.Now()} }

// Next begins another poll of the same masters.
func (p *Poll) Next() *Poll { return &Poll{p.q, p.voters, p.q.clock.Now()} }

// Size returns how many masters there are and how many are a quorum.
func (p *Poll) Size() (masters, need int) { return len(p.voters.Masters), p.voters.Need() }

// Ask sends a step to each master, which takes it until a Clock time or not at all; nil
// asks only what is there.
// answer is called once for each place, perhaps before Ask returns.
func (p *Poll) Ask(group []byte, s *acceptor.Step, deadline time.Duration, answer func(place int, a Answer)) {
	showsValue := s == nil || s.Kind != acceptor.Accept && !s.OmitsValue
	p.AskOnce(group, s, showsValue, 0, deadline, answer)
}

// AskOnce is Ask for a caller that paces large values itself. Unless whole is set, a master may
// answer with [Answer.Withheld] and no vote. maxValue is [Call.MaxValue].
func (p *Poll) AskOnce(group []byte, s *acceptor.Step, whole bool, maxValue int32, deadline time.Duration, answer func(place int, a Answer)) {
	p.send(&Swap{Key: group}, Call{Step: s, Deadline: deadline, Whole: whole, MaxValue: maxValue}, answer)
}

// readHeld passes on what one master holds now, for comparison with a grant. A late or non-voting master is not heard.
func (p *Poll) readHeld(key []byte, grant *held, place int, then func(held)) {
	q, now, master := p.q, p.q.clock.Now(), p.voters.Masters[place]
	if master == membership.Nobody {
		then(held{})
		return
	}
	c := &Call{Table: &Swap{Key: key}, Begun: now, Deadline: now + q.times.Timeout(), index: int32(master)}
	c.Whole = grant.id == 0 && len(grant.token) > q.sizes.Large // only its value identifies it
	c.side = func(a Answer) {
		if a.Status != Answered || !a.Votes || q.clock.Now() > c.Deadline || now < q.stood() {
			then(held{})
			return
		}
		b := &a.Before
		then(held{heard: true, kind: b.Kind, token: grant.tokenIn(&a), id: b.ID, end: a.End, until: now.Milliseconds() + b.TTL})
	}
	q.sendSide(c)
}

// question is one step at all masters, in one allocation.
type question struct {
	poll   *Poll
	table  Swap
	calls  [inlineMasters]Call
	sent   time.Duration
	answer func(place int, a Answer)

	mu    sync.Mutex
	gated gateCount
}

func (p *Poll) send(table *Swap, c Call, answer func(place int, a Answer)) {
	x := &question{poll: p, table: *table, sent: p.q.clock.Now(), answer: answer}
	calls := slices.Grow(x.calls[:0], len(p.voters.Masters))
	p.q.gate.Enter(x.sent)
	for place, master := range p.voters.Masters {
		if master == membership.Nobody {
			x.answered(place, &Answer{Status: Unsent, Reason: membership.ReasonUnknownMember})
			continue
		}
		c.Table, c.Begun, c.index, c.side = &x.table, p.began, int32(master), func(a Answer) { x.answered(place, &a) }
		calls = append(calls, c)
		p.q.sendSide(&calls[len(calls)-1])
	}
}

func (x *question) answered(place int, a *Answer) {
	x.countAnswer(a)
	x.answer(place, *a)
}

// Counts reports whether votes from these places still count.
func (p *Poll) Counts(places membership.Bitset) bool {
	masters := membership.Bitset(0)
	for place, master := range p.voters.Masters {
		if master != membership.Nobody && places.Has(place) {
			masters.Set(master)
		}
	}
	return p.voters.ValidUnder(p.q.voters.Load()) && !p.q.revocations.Since(masters, p.began)
}

// isQuorum reports whether votes from these places are a quorum, and still count.
func (p *Poll) isQuorum(places membership.Bitset) bool {
	return size(places) >= p.voters.Need() && p.Counts(places)
}

// Up are the places whose masters vote.
func (p *Poll) Up() (up membership.Bitset) { return p.q.up(p.voters) }

// Unavailable returns the error for a command that was not sent because too few masters vote.
func (p *Poll) Unavailable() error {
	e := &NoQuorumError{Masters: len(p.voters.Masters), Need: p.voters.Need()}
	for place := range p.voters.Masters {
		if p.q.down(p.voters, place) != "" {
			e.Missing = append(e.Missing, p.Missing(place, nil))
		}
		if p.Responsive(place, nil, true) {
			e.Responsive++
		}
	}
	return e
}

// Responsive reports whether a member without a vote counts for [NoQuorumError.Responsive].
// a is its answer, or nil. early says that the round did not wait for missing answers.
func (p *Poll) Responsive(place int, a *Answer, early bool) bool {
	return p.q.responsive(p.voters, place, a, early)
}

// Missing says in words why there is no vote from a place, as of a [NoQuorumError].
// a is its answer, nil if there is none.
func (p *Poll) Missing(place int, a *Answer) string {
	why := ""
	if a != nil {
		why = a.Reason
	} else if why = p.q.down(p.voters, place); why == "" {
		why = fmt.Sprintf("no answer in %v", (p.q.clock.Now() - p.began).Round(time.Millisecond))
	}
	return p.voters.Names[place] + ": " + why
}
