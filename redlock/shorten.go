package redlock

import (
	"time"

	"redlock-proxy/internal/timing"
)

// Masters give a key more time, never less: what was sent to a slow master by one
// extend may arrive there behind the next one, and would take away what that has given.
// So the end of a key is brought forward in a second round, by who has seen in the first
// how long it lives: if it lives longer by then, it was extended since. If its TTL has dropped, a
// later command has shortened it, perhaps by less. A later extension to about the old expiry looks
// like no change, so a shortening must not stay in flight after its reply: see awaitStragglers.
//
// Who renews a key that lives longer gives it a millisecond more: its end changes with
// each renewal, so nobody who has seen it before removes it as what it was then.

// Renews reports whether a leaf only gives a key more time: it extends the key, or sets
// the token that is there.
func (l *Leaf) Renews(token []byte, mine bool) bool {
	return l.Effect == Expire || l.Effect == Set && l.TTL != KeepTTL && mine && string(l.Value) == string(token)
}

// MayShorten reports whether a second round may follow for this reason.
func (s *Swap) MayShorten() bool {
	may := !(s.HasToken && s.TTLAtMost > 0) && (s.Mine.Renews(s.Token, s.HasToken) || s.Other.Effect == Expire)
	for i := range s.And {
		may = may || s.And[i].Mine.Renews(s.And[i].Token, s.And[i].HasToken)
	}
	return may
}

// shorten gives the keys that r has given a TTL the same again, and those less time that
// live longer. It is false if none does.
func (r *round) shorten(out *Outcome) (aim Swap, ok bool) {
	var keys []Part
	for k := range r.table.Keys() {
		found, given, asked := out.stateAt(k), r.table.Leaf(out.Case), r.o.swap().Leaf(out.Case)
		if len(r.table.And) > 0 {
			given, asked = r.table.Part(k).Leaf(out.Case), r.o.swap().Part(k).Leaf(out.Case)
		}
		if found.Kind != Text || !given.Renews(found.Value, out.Case == CaseMine) {
			continue
		}
		key := Part{Key: r.table.key(k), Token: found.Value, HasToken: true, ID: found.ID, Mine: Leaf{Effect: Expire, TTL: asked.TTL}}
		shortened := out.Case == CaseMine && r.table.Part(k).TTLAtMost > 0 // masters do so at once if they compare the TTL
		if found.Longest > given.TTL+timing.ClockError && !shortened {
			key.TTLAtLeast, key.TTLAtMost, ok = r.shortestRenewed(k), found.Longest, true
		}
		keys = append(keys, key)
	}
	if !ok {
		return aim, false
	}
	first := &keys[0]
	return Swap{Key: first.Key, Token: first.Token, HasToken: true, ID: first.ID, TTLAtLeast: first.TTLAtLeast, TTLAtMost: first.TTLAtMost, Mine: first.Mine, And: keys[1:]}, true
}

// Extension holds the TTLs that an earlier round of an operation may have given to locks. Once one
// has run out, a later round that misses a lock does not show that the client was no holder.
type Extension struct {
	Locks []Grant
	ends  time.Duration // Clock time
	round *round
}

// MayHaveEnded reports whether the operation itself may have ended a lock. x may be nil.
func (x *Extension) MayHaveEnded(now time.Duration) bool { return x != nil && now >= x.ends }

// noteExtension records the locks that r has found and renewed. A swap that would create its only
// key needs no record, because it is denied only if somebody else holds the lock.
func (r *round) noteExtension(out *Outcome) {
	o, s := r.o, &r.o.op.Swap
	if o.q.off.Shortened || s.creates() && len(s.And) == 0 {
		return
	}
	o.extension = &Extension{ends: o.began + s.shortestLife(), round: r}
	for k := range s.Keys() {
		if found := out.stateAt(k); found.Kind == Text {
			o.extension.Locks = append(o.extension.Locks, Grant{Key: s.key(k), Token: found.Value})
		}
	}
}

// shortestRenewed returns a lower bound for the TTLs that the round's voters had at key k. Every
// copy without a TTL is above it.
func (r *round) shortestRenewed(k int) int64 {
	least := Forever / 2
	for i := range r.votes {
		if r.counts(i) && r.votes[i].Applied {
			least = min(least, max(r.saw(i, k).TTL, 0))
		}
	}
	return least
}

// shorteningCollided reports whether a quorum holds the grant, but another command has changed
// its TTL on some of those masters since the first round.
func (r *round) shorteningCollided(t *tally) bool {
	return r.o.look != nil && r.o.look.shortens && t.top >= t.need && t.mine < t.top
}

// shortensFrom reports whether a padded table gives some key less time than its swap has seen there.
func (s *Swap) shortensFrom(swap *Swap) bool {
	return s.anyKey(func(k int) bool {
		p := s.Part(k)
		return p.Mine.Renews(p.Token, p.HasToken) && p.Mine.TTL < swap.Part(k).TTLAtMost-timing.ClockError
	})
}

// persistMark is added to [Forever], in milliseconds, when an existing key loses its TTL. A delayed
// EXPIRE then sees an extension, so the common EXPIRE after SETNX need not wait for all masters.
const persistMark = 60_000

func (q *Quorum) markPersisted(l *Leaf) {
	if l.TTL == Forever && !q.off.Straggler {
		l.TTL += persistMark
	}
}

// mayOverride reports whether the round, if it reached a master late, could undo a later extension.
func (r *round) mayOverride() bool {
	s := &r.table
	firstTTL := len(s.And) == 0 && s.TTLAtLeast > Forever/4 && s.TTLAtMost < Forever+persistMark/2
	return s.timed() && !s.Lengthens && !firstTTL && r.o.unified && !r.o.q.off.Straggler
}

// awaitStragglers holds back the reply to such a round while a master may still execute it, and
// reports whether it does. After a short wait the register takes over. That would evaluate a
// client's condition twice, so a conditional command waits for its deadline instead.
func (r *round) awaitStragglers(t *tally, do *actions) bool {
	if !r.mayOverride() || !r.unheard() || r.o.op == nil {
		return false
	}
	if r.o.look != nil && !r.awaitVotes(t) {
		r.o.handOver(r, t, do)
	}
	return true
}

// cannotAwaitStragglers reports whether the TTL of a conditional command is too short for that
// wait. The register then runs it from the start.
func (r *round) cannotAwaitStragglers() bool {
	return r.mayOverride() && shortestTTL(&r.table) < r.o.q.times.ReadThenWrite().Milliseconds()
}
