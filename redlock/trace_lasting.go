package redlock

import (
	"sync"
	"time"

	"redlock-proxy/internal/grants"
	"redlock-proxy/redlock/membership"
)

// A master that misses a delete keeps its copy. To a proxy that lacks one vote, that copy looks like
// a held lock, so a one-time code could be redeemed again. The other masters therefore keep a lasting
// trace. The delete writes it if the master is known to be unreachable. Otherwise the winner writes
// it after the call is lost.
//
// Three limits keep an outage from filling the masters:
//
//   - A trace lasts a minute if the grant's remaining TTL is shorter, and otherwise an hour.
//   - A grant needs none if this proxy made it during the present outage of every missed master.
//   - A proxy keeps at most maxLastingTraces of each lifetime. A delete succeeds without one.

// The lifetimes of a lasting trace.
const (
	BriefTrace = time.Minute
	LongTrace  = time.Hour
)

const maxLastingTraces = 100_000

// chooseLifetime sets for how long the round's traces last. No trace may expire while a rival of any
// proxy still asks, so a long timeout makes all of them last, outside the limits.
func (r *round) chooseLifetime() {
	q := r.o.q
	if longest := max(q.times.Command(), q.times.RoundsEnd()); longest > TracePeriod && !q.off.Outlasting {
		r.tracing.Lasts = longest + TracePeriod
	}
	r.tracing.Lasts = max(r.tracing.Lasts, r.lifetimeFor(r.isUnreachable))
}

// confirmTraces makes the traces of a delete last if it has won, and has unexpectedly missed a master.
func (r *round) confirmTraces(do *actions) {
	if !r.tracing.won || r.pending > 0 {
		return
	}
	answered := func(i int) bool { return r.votes[i].Status == Answered }
	if lasts := r.lifetimeFor(func(i int) bool { return !answered(i) }); lasts > 0 {
		r.sendTrace(ConfirmTrace, Tracer{Deleter: r.tracing.Deleter, Lasts: lasts}, answered, do)
	}
}

// lifetimeFor returns the lifetime that the traces need if the round misses some masters, or 0. It
// returns a lifetime at most once per round, and charges it to the budget.
func (r *round) lifetimeFor(missed func(i int) bool) time.Duration {
	q := r.o.q
	_, id := r.table.target()
	mayKeepCopy := func(i int) bool { return missed(i) && !q.grantedInOutage(r.voters.Masters[i], id) }
	if r.tracing.settled || q.off.Lasting || r.countVotes(mayKeepCopy) == 0 {
		return 0
	}
	r.tracing.settled = true
	lifetime := LongTrace
	if r.targetExpiresWithin(BriefTrace) {
		lifetime = BriefTrace
	}
	if !q.traceBudget.take(lifetime, q.clock.Now()) {
		q.Stats.OmittedTraces.Add(1)
		return 0
	}
	return lifetime
}

// isUnreachable reports whether the round will probably miss master i. A master that answers without
// a vote, as during its resync, still executes the delete.
func (r *round) isUnreachable(i int) bool {
	m := r.o.q.at(r.voters, i)
	if m == nil {
		return true
	}
	_, responsive := m.RoundTrip()
	return !responsive && m.Silence() >= r.o.q.times.Resend()
}

// targetExpiresWithin reports whether the round's grant is known to expire in less than d. An earlier
// round has read its TTL, unless the hint names it.
func (r *round) targetExpiresWithin(d time.Duration) bool {
	o, table := r.o, r.o.q.grants
	if o.targetTTL != 0 {
		return o.targetTTL < d.Milliseconds()
	}
	p := r.table.Part(r.table.TracedKey())
	expiry := table.Get(grants.LockOf(table.Index, p.Key, p.Token)).Expiry
	return p.ID == o.hint && expiry != 0 && expiry-table.Now() < d
}

// noteTargetTTL remembers the longest TTL that the votes show for the grant at key k, which the next round deletes.
func (r *round) noteTargetTTL(k int, id GrantID) {
	for i := range r.votes {
		if !r.counts(i) {
			continue
		}
		switch seen := r.saw(i, k); {
		case seen.Kind != Text || seen.ID != id:
		case seen.TTL == NoTTL:
			r.o.targetTTL = Forever
		default:
			r.o.targetTTL = max(r.o.targetTTL, seen.TTL, 1)
		}
	}
}

// outage is a time in which this proxy has sent nothing to a master.
type outage struct {
	number  uint64  // see [Master.Outage]
	firstID GrantID // the shared IDs from this one on were drawn during it
}

// noteOutage is called when a master has refused a call.
func (q *Quorum) noteOutage(master int) {
	if master == membership.Nobody {
		return
	}
	number, known := q.masters[master].Outage(), q.outages[master].Load()
	if number != 0 && (known == nil || known.number != number) {
		q.outages[master].Store(&outage{number, GrantID(q.lastID.Add(1 << attemptBits))})
	}
}

// grantedInOutage reports whether this proxy has made a grant during the present outage of a master.
func (q *Quorum) grantedInOutage(master int, id GrantID) bool {
	if master == membership.Nobody {
		return false
	}
	known := q.outages[master].Load()
	if known == nil || known.number != q.masters[master].Outage() {
		return false
	}
	first := id &^ claimable >> attemptBits << attemptBits
	return known.firstID <= first && first <= GrantID(q.lastID.Load())
}

// TraceBudget limits the lasting traces of a proxy, in all its databases. The zero value is ready to
// use, and it is safe for concurrent use.
type TraceBudget struct {
	mu          sync.Mutex
	brief, long traceWindow
}

// take reports whether another trace of this lifetime fits at a Clock time, and counts it if so.
func (b *TraceBudget) take(lifetime, now time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	window := &b.long
	if lifetime == BriefTrace {
		window = &b.brief
	}
	return window.add(int64(now / (lifetime / traceSlots)))
}

// traceSlots divides a lifetime. A trace counts for up to one slot longer than it lasts.
const traceSlots = 60

// traceWindow counts the traces of the last lifetime.
type traceWindow struct {
	slots  [traceSlots + 1]int // a ring
	latest int64               // the number of the newest slot
	total  int
}

func (w *traceWindow) add(slot int64) (fits bool) {
	const size = int64(len(w.slots))
	for w.latest = max(w.latest, slot-size); w.latest < slot; {
		w.latest++
		w.total -= w.slots[w.latest%size]
		w.slots[w.latest%size] = 0
	}
	if w.total >= maxLastingTraces {
		return false
	}
	w.slots[w.latest%size]++
	w.total++
	return true
}
