package redlock

import (
	"math/bits"
	"slices"
	"time"

	"redlock-proxy/redlock/membership"
)

// A renewal gives the copies of a late grant a new term. Other commands may have run since the
// grant, and it must not undo them:
//
//   - It names the grant, and never creates a copy or shortens a TTL.
//   - A master skips a copy whose TTL was shortened: see [Call.Floor].
//   - If a quorum shows a key deleted or shortened while the grant's TTL still runs, a later
//     command has superseded the grant. The reply then promises nothing about that key.
//   - A rollback follows a copy to its new expiry, unless another command has extended it.
//     Only the master's answer shows that, so a copy whose answer was lost is left to repair.

// renewal is the state of a granted round across its renewals. The operation's mutex guards it.
type renewal struct {
	r    *round
	keys []renewedKey // by index in the round's table
	try  *renewalTry  // nil unless one is under way

	refused bool // a master had a key frozen, or its TTL shortened
}

type renewedKey struct {
	Grant
	ttl  int64   // padded, without an allowance; 0 if the key needs no renewal
	ends []int64 // by place: the expiry that a rollback must name, if a renewal has changed it
}

// renewalTry is one call per key to every master.
type renewalTry struct {
	*renewal
	poll      *Poll
	old, next term
	votes     []renewalVotes // by key
	calls     []*Call
	deadline  time.Duration
}

type renewalVotes struct{ pending, renewed, superseded membership.Bitset }

func newRenewal(r *round) *renewal {
	x := &renewal{r: r, keys: make([]renewedKey, r.table.Keys())}
	for k := range x.keys {
		key := &x.keys[k]
		key.ends = make([]int64, len(r.votes))
		if leaf := r.leafOf(int(r.witness), k); leaf.timed() {
			token, id := r.left(int(r.witness), k)
			key.Grant, key.ttl = Grant{r.table.key(k), token, id}, min(leaf.TTL, MaxTTL)-r.o.term.allowance
		}
	}
	return x
}

// left returns for how many milliseconds a key's TTL certainly still runs under a term.
func (key *renewedKey) left(t term, now time.Duration) int64 {
	return key.ttl + t.allowance - Padding - (now - t.from).Milliseconds()
}

// renew starts a renewal of the current round. It reports false if that cannot succeed.
func (o *operation) renew(now time.Duration, do *actions) bool {
	r, q := o.cur, o.q
	if r.renewal == nil {
		r.renewal = newRenewal(r)
	}
	x := r.renewal
	expired := func(key renewedKey) bool { return key.ttl > 0 && key.left(o.term, now) <= 0 }
	if slices.ContainsFunc(x.keys, expired) || q.off.Renewed {
		return false
	}
	x.try = &renewalTry{
		renewal: x, poll: &Poll{q, r.voters, now}, old: o.term, next: o.newTerm(now, q.RoundTrip()),
		votes: make([]renewalVotes, len(x.keys)), deadline: o.deadline,
	}
	for k := range x.keys {
		if x.keys[k].ttl > 0 {
			x.try.prepare(k)
		}
	}
	do.renewal = x.try
	return true
}

// prepare makes the calls for key k.
func (t *renewalTry) prepare(k int) {
	key, now := &t.keys[k], t.next.from
	table := &Swap{
		Key: key.Key, Token: key.Token, HasToken: true, ID: key.ID.only(), Guarded: true,
		Mine: Leaf{Effect: Expire, TTL: key.ttl + t.next.allowance},
	}
	floor := key.left(t.old, now)
	if t.poll.q.off.Floor {
		floor = 1
	}
	for place, master := range t.r.voters.Masters {
		if master != membership.Nobody {
			c := &Call{Table: table, Begun: now, Deadline: t.deadline, Floor: floor, index: int32(master)}
			c.side = func(a Answer) { t.update(func(do *actions) { t.count(k, place, c, &a, do) }) }
			t.votes[k].pending.Set(place)
			t.calls = append(t.calls, c)
		}
	}
}

// send is called without the operation's mutex.
func (t *renewalTry) send() {
	q, decide := t.poll.q, func() { t.update(func(*actions) {}) }
	q.Stats.Rounds.Add(1)
	q.clock.AfterFunc(t.deadline-t.next.from+time.Millisecond, decide)
	for _, c := range t.calls {
		q.sendSide(c)
	}
	decide() // there may be no call
}

// update applies an event under the operation's mutex, and decides the try if it can.
func (t *renewalTry) update(event func(*actions)) {
	var do actions
	o := t.r.o
	o.mu.Lock()
	if event(&do); t.try == t && t.r.phase == granted {
		t.decide(&do)
	}
	o.mu.Unlock()
	do.run(o)
}

// count records a master's answer, also after the decision.
func (t *renewalTry) count(k, place int, c *Call, a *Answer, do *actions) {
	key, votes := &t.keys[k], &t.votes[k]
	votes.pending &^= 1 << place
	if a.Applied {
		t.follow(k, place, a.End, max(c.EndOf(c.Table.Mine.TTL), a.End+1), do)
	}
	if !a.Applied || !a.Votes {
		do.dirty = key.Key
	}
	switch left := key.left(t.old, t.poll.q.clock.Now()); {
	case a.Status == Lost:
		t.r.o.late.lost = true
	case a.Status != Answered || !a.Votes:
	case a.Before.Kind == WrongType:
		t.refused = true
	case a.Applied && (key.ID != 0 || left > 0 || t.poll.q.off.Anonymous): // after the TTL, a token alone may be the next holder's
		votes.renewed.Set(place)
	case left <= 0 && !t.poll.q.off.Superseded: // the copy may have expired
	case !a.Mine || a.Before.TTL < left:
		votes.superseded.Set(place)
	default:
		t.refused = true
	}
}

// follow notes that a copy's expiry has moved. If the round has failed meanwhile, its rollback
// has named the old expiry and is sent again.
func (x *renewal) follow(k, place int, from, to int64, do *actions) {
	r := x.r
	if !r.voted[place] || r.o.q.off.Moved {
		return
	}
	c, created, _ := r.piece(place, k)
	if !created || c.end != from && !r.o.q.off.Extended {
		return
	}
	if x.keys[k].ends[place], c.end = to, to; r.phase == failed {
		r.sendUndo(place, c, do)
	}
}

func (t *renewalTry) decide(do *actions) {
	o, now := t.r.o, t.poll.q.clock.Now()
	done, possible, needed := true, now < t.deadline, false
	for k, v := range t.votes {
		if t.isQuorum(v.superseded) {
			t.keys[k].ttl = 0
		}
		if t.keys[k].ttl > 0 {
			done, needed = done && t.isQuorum(v.renewed), true
			possible = possible && max(size(v.renewed), size(v.superseded))+size(v.pending) >= t.r.voters.Need()
		}
	}
	switch {
	case done:
		if t.try, o.term = nil, t.next; !needed {
			o.term.validity = MaxLife
		}
		o.deliver(o.late.outcome, do)
	case !possible:
		t.try = nil
		o.repeatLate(now, do)
	}
}

func (t *renewalTry) isQuorum(places membership.Bitset) bool {
	return size(places) >= t.r.voters.Need() && t.poll.Counts(places)
}

func size(b membership.Bitset) int { return bits.OnesCount64(uint64(b)) }
