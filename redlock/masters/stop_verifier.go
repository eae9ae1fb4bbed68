package masters

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"slices"
	"sync/atomic"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/membership"
)

// verifyPeriod is how often a proxy checks the members and reads the notes.
const verifyPeriod = 500 * time.Millisecond

// verifier finds out whether the masters of one database hold the same locks. Every proxy runs
// one per database, and they cooperate through a [note].
type verifier struct {
	*database
	host string // of this proxy

	finding   atomic.Pointer[stopFinding] // of the last check
	comparing atomic.Bool
	failed    atomic.Pointer[string] // the [note.Attempt] of the last comparison that ended early

	// Only run uses these.
	admitted    []membership.Admission // at the last check
	missed      membership.Bitset      // the members that were missing then
	steadySince time.Duration          // Clock time since which none was
	proxiesDue  time.Duration          // Clock time of the next check for vanished proxies
}

// stopFinding is the answer for one database.
type stopFinding struct {
	health.Stop
	blamed membership.Bitset // the masters that are missing, by their index in this proxy
	steady membership.Bitset // those that were not since the last OK
	used   bool              // this proxy has seen a membership record there
}

func newVerifier(d *database, host string) *verifier {
	v := &verifier{database: d, host: host, steadySince: d.reconciler.clock.Now()}
	v.finding.Store(&stopFinding{Stop: health.Stop{Reason: "the proxy has not checked the masters yet", Wait: verifyPeriod}})
	return v
}

// roster is the members of a database as last decided. It is empty before the first record was seen.
type roster struct {
	voters   *membership.Voters
	admitted []membership.Admission // by member index
	peers    []peer                 // the members that vote
}

func (s *reconciler) roster() (r roster) {
	s.mu.Lock()
	if s.config.Seen {
		r.voters, r.admitted = s.config.Voters, slices.Clone(s.set.Admitted)
	}
	s.mu.Unlock()
	r.peers, _ = s.voting()
	return r
}

func (r roster) allVote() bool { return r.voters != nil && len(r.peers) == len(r.admitted) }

// fingerprint changes with every admission and every change of the set of masters.
func (r roster) fingerprint() string {
	h := fnv.New64a()
	_, _ = fmt.Fprint(h, r.voters.Set, r.admitted) // a hash accepts every write
	return fmt.Sprintf("%016x", h.Sum64())
}

func (v *verifier) run(ctx context.Context) {
	for v.reconciler.tasks.Sleep(ctx, verifyPeriod) == nil {
		next, last := v.check(ctx), v.finding.Load()
		if next.steady = ^membership.Bitset(0); !next.OK {
			next.steady = last.steady &^ next.blamed
			next.Disputed, next.Examples = last.Disputed, last.Examples
		}
		v.finding.Store(&next)
	}
}

// check reports missing members. If there are none, it reads the notes, and starts a
// comparison if no other proxy has.
func (v *verifier) check(ctx context.Context) stopFinding {
	s := v.reconciler
	r := s.roster()
	if r.voters == nil {
		v.steadySince = s.clock.Now()
		return stopFinding{Stop: health.Stop{Reason: "the masters have no quorum yet"}}
	}
	if n := v.missing(r); n.Members != 0 {
		v.steadySince = s.clock.Now()
		v.report(ctx, r, n)
		return r.findingOf(n)
	}
	texts, n := v.read(ctx, r)
	if n.State == noteVerified {
		n = v.watchProxies(ctx, r, texts[0], n)
	}
	if id := v.failed.Load(); id != nil && n.State == noteComparing && n.Attempt == *id { // its lease is long on slow masters
		n = note{State: noteMissing, Proxy: v.host, Reason: "the comparison of the masters was interrupted"}
		v.report(ctx, r, n)
	}
	// A proxy that has lost all its connections reports nothing. It may take its longest pause to reconnect.
	if wait := v.steadySince + dial.LongestPause - s.clock.Now(); n.State == "" {
		n.Reason, n.Wait = "the masters have not been compared yet", (max(wait, 0) + verifyPeriod + time.Duration(r.keyCount())*usualPace).Milliseconds()
		if wait <= 0 && v.comparing.CompareAndSwap(false, true) {
			s.tasks.Start(func() { v.compare(ctx, r, texts) })
		}
	}
	return r.findingOf(n)
}

// confirm asks the masters whether a finding of OK still holds. It fails if a master has
// restarted or lost its vote, or a proxy has vanished, even if this proxy had not noticed.
func (v *verifier) confirm(ctx context.Context) health.Stop {
	s, changed := v.reconciler, health.Stop{Reason: "a master has just lost its vote"}
	if last := v.finding.Load(); !last.OK {
		return last.Stop
	}
	r := s.roster()
	if !r.allVote() {
		return changed
	}
	_, n := v.read(ctx, r)
	if n.State != noteVerified {
		n.Reason = cmp.Or(n.Reason, "the masters have not been compared yet")
		return r.findingOf(n).Stop
	}
	errs := make([]error, len(r.peers))
	s.tasks.All(len(r.peers)+1, func(i int) {
		if i < len(r.peers) {
			errs[i] = r.peers[i].IO().Vouch()
		} else {
			n = v.checkProxies(ctx, r, n)
		}
	})
	if now := s.roster(); cmp.Or(errs...) != nil || !slices.Equal(now.peers, r.peers) || now.fingerprint() != r.fingerprint() {
		return changed
	}
	return r.findingOf(n).Stop
}

// read returns the members' notes, and the one that decides. It is "verified" only if all are.
func (v *verifier) read(ctx context.Context, r roster) (texts []string, decisive note) {
	s, admissions := v.reconciler, r.fingerprint()
	texts = make([]string, len(r.peers))
	errs := s.eachPeer(ctx, r.peers, func(ctx context.Context, i int) (err error) {
		texts[i], err = r.peers[i].IO().Note(ctx, verifiedKey(s.config.Name))
		return err
	})
	notes := make([]note, len(texts))
	for i, text := range texts {
		if notes[i] = parseNote(text, admissions); errs[i] != nil {
			notes[i] = note{State: noteMissing, Reason: r.peers[i].Name() + " does not answer"}
		}
	}
	for _, state := range [...]string{noteMissing, noteComparing} {
		if i := slices.IndexFunc(notes, func(n note) bool { return n.State == state }); i >= 0 {
			if notes[i].Proxy != "" && notes[i].Proxy != v.host {
				notes[i].Reason += ", says the proxy on " + notes[i].Proxy
			}
			return texts, notes[i]
		}
	}
	if slices.ContainsFunc(notes, func(n note) bool { return n.State != noteVerified }) {
		return texts, note{}
	}
	return texts, notes[0]
}

func (r roster) findingOf(n note) stopFinding {
	v := stopFinding{used: true, Stop: health.Stop{OK: n.State == noteVerified, Reason: n.Reason, Wait: time.Duration(n.Wait) * time.Millisecond}}
	v.Disputed, v.Examples = n.Disputed, n.Examples
	for member, master := range r.voters.Masters {
		if master != membership.Nobody && n.Members.Has(member) {
			v.blamed.Set(master)
		}
	}
	return v
}
