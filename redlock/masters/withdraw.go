package masters

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"redlock-proxy/redlock/membership"
)

// While a member is absent, the others keep the records that may have to overrule its values.
// Withdrawing its admission lets new records expire. It then cannot vote from its disk, so a second
// fault can cost a delayed restart. A withdrawal therefore needs memory pressure and the consent of
// every proxy.

const leastAbsence = 5 * time.Second

// withdrawAbsent withdraws members whose absence fills the others, until ctx ends.
func (d *database) withdrawAbsent(ctx context.Context) {
	s := d.reconciler
	baseline := map[*upstream]int64{}
	since := s.clock.Now()
	for s.tasks.Sleep(ctx, time.Second) == nil {
		r := s.roster()
		absent, pressed := s.withdrawable(r), r.halfUsed(baseline) || s.off.Pressure
		if absent == nil {
			since = s.clock.Now()
		} else if s.clock.Now() < since+leastAbsence || !s.allConsent(ctx, r.peers, fmt.Sprint(absent), pressed && d.hasRegisterBacklog()) {
			absent = nil
		}
		s.mu.Lock()
		if s.config.Withdraw = absent; absent != nil {
			s.changed()
		}
		s.mu.Unlock()
	}
}

// hasRegisterBacklog reports whether a master has missed register writes. String locks leave no records.
func (d *database) hasRegisterBacklog() (missed bool) {
	d.register.Owed(func(int, time.Duration) { missed = true })
	return missed
}

// withdrawable returns the admissions of unreachable members that are not withdrawn yet, if a quorum votes.
func (s *reconciler) withdrawable(r roster) (admissions []membership.Admission) {
	for member, a := range r.admitted {
		k := r.voters.Masters[member]
		absent := k == membership.Nobody || !s.ups[k].Connected()
		if !absent {
			continue
		}
		if a.Identity == "" || a.Leaves() {
			continue // its admission has already ended
		}
		if len(r.peers) >= r.voters.Need() {
			admissions = append(admissions, a)
		}
	}
	return admissions
}

// allConsent adds this proxy to the note that proposes a withdrawal on each voting master, and reports
// whether the notes list every proxy there. It creates a note only if propose is set. Notes expire
// after noteLife, which ends the consent of a proxy that has reconnected.
func (s *reconciler) allConsent(ctx context.Context, peers []peer, admissions string, propose bool) bool {
	key, complete := membership.OwnKey(s.config.Name, "absent"), make([]bool, len(peers))
	s.eachPeer(ctx, peers, func(ctx context.Context, i int) error {
		io, own := peers[i].control(), peers[i].u.ownID(peers[i].conn)
		text, err := io.Note(ctx, key)
		n := parseNote(text, admissions)
		if err != nil || n.Admissions == "" && !propose {
			return err
		}
		if !slices.Contains(n.Proxies, own) {
			n.Admissions, n.Proxies = admissions, append(n.Proxies, own)
			_, _ = io.SwapNote(ctx, key, text, n.String(), noteLife.Milliseconds()) // the next check repeats it
		}
		active, err := io.activeProxies(ctx, nil)
		unlisted := func(id string) bool { return !slices.Contains(n.Proxies, id) && !s.off.Consent }
		complete[i] = slices.Contains(active, own) && !slices.ContainsFunc(active, unlisted)
		return err
	})
	return !slices.Contains(complete, false)
}

// withdrawn implements [register.Register.Withdrawn]. It reads the membership records as the last
// batches showed them, because the reconciler's decision may be older than a vote.
func (s *reconciler) withdrawn() (members membership.Bitset, version uint64) {
	if !slices.ContainsFunc(s.ups, func(u *upstream) bool { return u.refusing.Load() }) {
		return 0, 0
	}
	common, connected := &membership.Record{}, membership.Bitset(0)
	for _, u := range s.ups {
		if state := u.snapshot(); state.conn != nil && state.member {
			r, err := u.config.Parse(state.record)
			if err != nil {
				return 0, 0
			}
			if connected != 0 && (!r.SameSet(common) || !slices.Equal(r.Admitted, common.Admitted)) {
				return 0, 0 // the connected members' records disagree
			}
			common, connected = r, connected|1<<(r.Place-1)
		}
	}
	for member, a := range common.Admitted {
		if connected.Has(member) == (a.Identity == "") { // it has returned, or is absent and not withdrawn
			return 0, 0
		}
		version += a.Serial
	}
	return (1<<len(common.Admitted) - 1) &^ connected, version + uint64(crc32.ChecksumIEEE([]byte(common.SetName())))
}
