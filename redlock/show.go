package redlock

import "slices"

// A client that is shown its own token holds the lock. A reply that can show a token therefore
// waits until its grant cannot be rolled back:
//
//   - A grant that all masters show is safe, because a contender gives way only if a master has
//     refused it. The reply waits briefly for the last votes.
//   - Any other grant is pinned, unless this proxy has granted it: see pin.go.
//
// If a pin fails, the operation starts again. It does not chase a lock that keeps changing hands.

// maxPinTries bounds the pins of one operation.
const maxPinTries = 4

// showing holds an outcome back until its grants are safe. The operation's mutex guards it.
type showing struct {
	r       *round
	outcome Outcome
	grants  []shownGrant
	pending int       // pins
	failure pinResult // of the last pin that failed
}

// shownGrant is the grant at key k of an operation's swap.
type shownGrant struct {
	Grant
	k int
}

// stateAt returns the state of key k.
func (out *Outcome) stateAt(k int) *State {
	if k > 0 {
		return &out.Parts[k-1]
	}
	return &out.State
}

// reveals reports whether the reply to an outcome can tell a client that key k has its token. An
// applied write of that key needs no pin, because it has changed the expiry too.
func (s *Swap) reveals(out *Outcome, k int) bool {
	if !out.Applied {
		return s.Shows || out.Case == CaseMine || s.Leaf(out.Case).Effect == Learn
	}
	return len(s.And) > 0 && out.Case == CaseMine && !s.Part(k).Leaf(CaseMine).writes()
}

// unsafeAt returns the grant at key k of an outcome, and whether it may still be rolled back.
func (r *round) unsafeAt(k int, out *Outcome) (g shownGrant, unsafe bool) {
	st := out.stateAt(k)
	g = shownGrant{Grant{r.o.op.Swap.key(k), st.Value, st.ID}, k}
	return g, st.Kind == Text && !r.o.issued(st.ID) && r.holders(g) < len(r.votes) && r.o.q.needsPin(g.Grant, st.TTL)
}

// holders counts the votes that saw a grant.
func (r *round) holders(g shownGrant) int {
	return r.countVotes(func(i int) bool { return g.k < r.table.Keys() && r.counts(i) && r.saw(i, g.k).ID == g.ID })
}

// holdsBack reports whether an outcome must wait until its grants are safe.
func (o *operation) holdsBack(out *Outcome, do *actions) bool {
	if out.Err != nil || out.Handover != nil || out.RetryAfter != 0 {
		return false
	}
	r := o.cur
	var grants []shownGrant
	for k := range 1 + len(out.Parts) {
		if o.op.Swap.reveals(out, k) {
			if g, unsafe := r.unsafeAt(k, out); unsafe {
				grants = append(grants, g)
			}
		}
	}
	if grants == nil {
		return false
	}
	s := &showing{r: r, outcome: *out, grants: grants}
	// Later commands of the connection wait from now on. The pin must overtake the second round of
	// one that has been sent already.
	if o.repeats.Store(true); o.followed.Load() || !s.mayBecomeUnanimous() {
		s.pin(do)
		return true
	}
	r.showing = s
	o.q.clock.AfterFunc(o.q.times.Reread(), func() { o.update(func(do *actions) { r.reconsiderShowing(true, do) }) })
	return true
}

func (s *showing) mayBecomeUnanimous() bool {
	r := s.r
	return !slices.ContainsFunc(s.grants, func(g shownGrant) bool { return r.holders(g)+r.pending < len(r.votes) })
}

// reconsiderShowing follows a further vote, or the end of the wait for it.
func (r *round) reconsiderShowing(over bool, do *actions) {
	s := r.showing
	if s == nil {
		return
	}
	switch possible := s.mayBecomeUnanimous(); {
	case possible && r.pending == 0:
		for _, g := range s.grants {
			r.o.q.pins.add(r.o.q.grantNumber(g.Grant))
		}
		r.showing = nil
		r.o.report(s.outcome, do)
	case over || !possible:
		r.showing = nil
		s.pin(do)
	}
}

func (s *showing) pin(do *actions) {
	s.pending = len(s.grants)
	do.pinning = s
}

// start sends the pins, without the operation's mutex.
func (s *showing) start() {
	o := s.r.o
	o.mu.Lock()
	limit := o.limit
	o.mu.Unlock()
	for _, g := range s.grants {
		o.q.pin(g.Grant, limit, func(result pinResult) {
			o.update(func(do *actions) {
				if result.err != nil {
					s.failure = result
				}
				if s.pending--; s.pending == 0 {
					s.end(do)
				}
			})
		})
	}
}

// end follows the last pin.
func (s *showing) end(do *actions) {
	r, o, out := s.r, s.r.o, s.outcome
	unsafe := slices.ContainsFunc(s.grants, func(g shownGrant) bool { return !o.q.pins.has(o.q.grantNumber(g.Grant)) })
	o.pinTries++
	followed, now := o.followed.Load(), o.q.clock.Now()
	mayRetry := o.pinTries < maxPinTries && now+o.q.times.Resend() < o.limit
	switch {
	case s.failure.err == nil || !unsafe || o.op == nil: // see also exemptTargets
	case out.Applied:
		out = Outcome{Err: s.failure.err}
	case s.failure.missed && len(out.Parts) == 0 && !o.op.Swap.Absent.writes():
		out = Outcome{Interrupted: followed} // a later command may have found the key
	case r.class == classAcquire && (followed || !mayRetry || now-o.began > o.limit-now): // a grant may need time for a renewal
		r.disown(&out, func(*State) bool { return true }) // the denial itself needs no pin
		out.Interrupted = followed && r.leavesNoEffect()
	case s.failure.frozen && o.unified && !followed:
		out = o.handover()
	case mayRetry:
		do.retry(r, 0)
		return
	case s.failure.missed && o.unified:
		out = o.handover()
	default:
		out = Outcome{Err: s.failure.err}
	}
	o.report(out, do)
}

// disown hides a client's own token in a denial, at the keys where it may be rolled back.
func (r *round) disown(out *Outcome, unsafe func(*State) bool) {
	for k := range 1 + len(out.Parts) {
		if st := out.stateAt(k); r.mayCreate(k, st.Value) && unsafe(st) {
			st.Value, out.Case = nil, max(out.Case, CaseOther)
		}
	}
}
