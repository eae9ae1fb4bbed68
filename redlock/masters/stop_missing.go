package masters

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"redlock-proxy/redlock/membership"
)

// usualPace is about how long a resync or a comparison takes per key.
const usualPace = 40 * time.Microsecond

// How many round trips a repair may take on slow masters.
const (
	repairTrips    = 20
	contendedTrips = 80 // more for a group, whose repair competes with writers
)

// keyCount estimates the client keys of the database.
func (r roster) keyCount() (keys int64) {
	for _, p := range r.peers {
		keys = max(keys, p.u.snapshot().keys)
	}
	return keys
}

// isEmpty reports whether the database had no client keys at the last inspection. An estimate of 0
// does not prove that, because a sample can miss a few keys among many traces.
func (r roster) isEmpty() bool {
	return !slices.ContainsFunc(r.peers, func(p peer) bool {
		s := p.u.snapshot()
		return s.keys > 0 || s.unseen
	})
}

// settleTime is about how long the signal takes once no member is missing.
func (r roster) settleTime() time.Duration {
	return noteLife + 2*verifyPeriod + time.Duration(r.keyCount())*usualPace
}

// missing returns a note about the members that do not get every write of this proxy, or did
// not at some time since the last check.
func (v *verifier) missing(r roster) note {
	n := note{State: noteMissing, Proxy: v.host}
	var (
		reasons []string
		sameAs  = map[string]int{} // index in reasons
		waits   []time.Duration
		missed  membership.Bitset
		backlog = v.lastingBacklogs(r)
	)
	for member, admission := range r.admitted {
		reason, wait := v.trouble(r, member, backlog)
		switch readmitted := v.admitted != nil && !slices.Contains(v.admitted, admission); {
		case reason != "":
			missed.Set(member)
		case readmitted || v.missed.Has(member):
			reason, wait = "has just recovered", r.settleTime()
		default:
			continue
		}
		n.Members.Set(member)
		waits = append(waits, wait)
		if i, known := sameAs[reason]; known {
			reasons[i] += ", likewise " + r.voters.Names[member]
		} else {
			sameAs[reason], reasons = len(reasons), append(reasons, r.voters.Names[member]+" "+reason)
		}
	}
	v.admitted, v.missed = r.admitted, missed
	if n.Reason = strings.Join(reasons, ", "); len(waits) > 0 && slices.Min(waits) > 0 {
		n.Wait = slices.Max(waits).Milliseconds()
	}
	return n
}

// report stores a note about missing members. The next check repeats it, also after an error.
func (v *verifier) report(ctx context.Context, r roster, n note) {
	s := v.reconciler
	if s.off.Missing {
		return
	}
	s.eachPeer(ctx, r.peers, func(ctx context.Context, i int) error {
		return r.peers[i].IO().SetNote(ctx, verifiedKey(s.config.Name), n.String(), noteLife.Milliseconds())
	})
}

// trouble says what is wrong with a member, if anything, and for about how long the signal
// will then say no. The wait is 0 if that is unknown.
func (v *verifier) trouble(r roster, member int, backlog map[int]int) (reason string, wait time.Duration) {
	master := r.voters.Masters[member]
	if master == membership.Nobody {
		return "is not in --masters", 0
	}
	u := v.reconciler.ups[master]
	switch state := u.snapshot(); {
	case state.conn == nil:
		_, why := u.connection()
		return fmt.Sprintf("is down (%s)", cmp.Or(why, membership.ReasonConnecting)), 0
	case !slices.Contains(r.peers, peer{u, state.conn}):
		if at := time.Duration(u.votesAt.Load()); u.restoring.Load() && at > 0 {
			wait = max(at-u.clock.Now(), 0) + r.settleTime()
		} else if state.barred == membership.Resynchronises {
			wait = v.reconciler.roundsEnd() + time.Duration(max(r.keyCount()-state.keys, 0))*usualPace + r.settleTime()
		}
		return fmt.Sprintf("does not vote (%s)", cmp.Or(state.reason.Text, "its admission is pending")), wait
	case state.refuses:
		return "rejects writes", 0
	case backlog[master] > 0:
		return fmt.Sprintf("has a repair backlog (keys: %d)", backlog[master]), 0
	}
	return "", 0
}

// lastingBacklogs counts, by master, the keys that have waited longer than a repair takes.
// It returns nil while a member does not vote, because its backlog can be large.
func (v *verifier) lastingBacklogs(r roster) map[int]int {
	if !r.allVote() {
		return nil
	}
	keys, old := map[int]int{}, v.reconciler.clock.Now()-v.reconciler.times().LastingBacklog()
	count := func(master int, since time.Duration) {
		if since < old {
			keys[master]++
		}
	}
	old -= repairTrips * v.perTrip()
	v.quorum.Owed(count)
	old -= contendedTrips * v.perTrip()
	v.register.Owed(count)
	return keys
}
