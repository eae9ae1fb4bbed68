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

// pendingReply holds an outcome back until its grants are safe. The operation's mutex guards it.
type pendingReply struct {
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
	if st.Kind != Text || r.o.issued(st.ID) {
		return g, false // the key has no grant, or one of this operation
	}
	if r.holders(g) >= len(r.votes) {
		return g, false // a contender gives way only if a master has refused it
	}
	return g, r.o.q.needsPin(g.Grant, st.TTL)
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
	p := &pendingReply{r: r, outcome: *out, grants: grants}
	// Later commands of the connection wait from now on. The pin must overtake the second round of
	// one that has been sent already.
	o.repeats.Store(true)
	if o.followed.Load() || !p.mayBecomeUnanimous() {
		p.pin(do)
		return true
	}
	r.pendingReply = p
	o.q.clock.AfterFunc(o.q.times.Reread(), func() { o.update(func(do *actions) { r.reconsiderReply(true, do) }) })
	return true
}

func (p *pendingReply) mayBecomeUnanimous() bool {
	r := p.r
	return !slices.ContainsFunc(p.grants, func(g shownGrant) bool { return r.holders(g)+r.pending < len(r.votes) })
}

// reconsiderReply follows a further vote, or the end of the wait for it.
func (r *round) reconsiderReply(over bool, do *actions) {
	p := r.pendingReply
	if p == nil {
		return
	}
	switch possible := p.mayBecomeUnanimous(); {
	case possible && r.pending == 0:
		for _, g := range p.grants {
			r.o.q.pins.add(r.o.q.grantNumber(g.Grant))
		}
		r.pendingReply = nil
		r.o.report(p.outcome, do)
	case over || !possible:
		r.pendingReply = nil
		p.pin(do)
	}
}

func (p *pendingReply) pin(do *actions) {
	p.pending = len(p.grants)
	do.pinning = p
}

// start sends the pins, without the operation's mutex.
func (p *pendingReply) start() {
	o := p.r.o
	o.mu.Lock()
	limit := o.limit
	o.mu.Unlock()
	for _, g := range p.grants {
		o.q.pin(g.Grant, limit, func(result pinResult) {
			o.update(func(do *actions) {
				if result.err != nil {
					p.failure = result
				}
				if p.pending--; p.pending == 0 {
					p.end(do)
				}
			})
		})
	}
}

// end follows the last pin.
func (p *pendingReply) end(do *actions) {
	r, o := p.r, p.r.o
	out := p.outcome
	unsafe := slices.ContainsFunc(p.grants, func(g shownGrant) bool { return !o.q.pins.has(o.q.grantNumber(g.Grant)) })
	o.pinTries++
	followed, now := o.followed.Load(), o.q.clock.Now()
	mayRetry := o.pinTries < maxPinTries && now+o.q.times.Resend() < o.limit
	// An acquire starts again only in the first half of its time, because a grant may need a renewal.
	halfTimeSpent := now-o.began > o.limit-now
	staysDenied := followed || !mayRetry || halfTimeSpent
	switch {
	case p.failure.err == nil || !unsafe || o.op == nil: // see also exemptTargets
	case out.Applied:
		out = Outcome{Err: p.failure.err}
	case p.failure.missed && len(out.Parts) == 0 && !o.op.Swap.Absent.writes():
		out = Outcome{Interrupted: followed} // a later command may have found the key
	case r.class == classAcquire && staysDenied:
		r.hideOwnToken(&out, func(*State) bool { return true }) // the denial itself needs no pin
		out.Interrupted = followed && r.leavesNoEffect()
	case p.failure.frozen && o.unified && !followed:
		out = o.handover()
	case mayRetry:
		do.retry(r, 0)
		return
	case p.failure.missed && o.unified:
		out = o.handover()
	default:
		out = Outcome{Err: p.failure.err}
	}
	o.report(out, do)
}

// hideOwnToken hides a client's own token in a denial, at the keys where it may be rolled back.
func (r *round) hideOwnToken(out *Outcome, unsafe func(*State) bool) {
	for k := range 1 + len(out.Parts) {
		if st := out.stateAt(k); r.mayCreate(k, st.Value) && unsafe(st) {
			st.Value, out.Case = nil, max(out.Case, CaseOther)
		}
	}
}
