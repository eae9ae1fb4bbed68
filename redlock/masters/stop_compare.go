package masters

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"redlock-proxy/redlock/masters/internal/converge"
	"redlock-proxy/redlock/masters/internal/replica"
)

const (
	exampleKeys  = 3  // disputed keys that a note names
	exampleRunes = 80 // of each name
	leaseTrips   = 32 // round trips to each master in turn that the lease outlasts
)

// errSuperseded says that the note of a comparison was replaced, or has expired.
var errSuperseded = errors.New("a member was missing, or another proxy has taken over")

// attempt is one comparison, and the note that is its lease.
type attempt struct {
	*verifier
	roster
	texts   []string // the note on each member
	note    note
	began   time.Duration // Clock times
	renewAt time.Duration
}

// compare compares the masters, if their notes are still these texts.
func (v *verifier) compare(ctx context.Context, r roster, texts []string) {
	defer v.comparing.Store(false)
	s := v.reconciler
	a := &attempt{verifier: v, roster: r, texts: texts, began: s.clock.Now()}
	a.note = note{State: noteComparing, Admissions: r.fingerprint(), Attempt: rand.Text()}
	err := a.renew(ctx, converge.Progress{})
	if err == nil {
		err = a.listProxies(ctx)
	}
	if err == nil {
		err = replica.WithScanners(ctx, r.peers, func(masters []replica.Scanner) error { return a.run(ctx, masters) })
	}
	if err != nil && ctx.Err() == nil {
		v.failed.Store(&a.note.Attempt)
		s.log.Debug("the comparison of the masters has ended early", "db", s.db, "error", err)
	}
}

// run compares all keys, and then follows the disputed ones until there are none.
func (a *attempt) run(ctx context.Context, masters []replica.Scanner) error {
	s := a.reconciler
	job := converge.Job{Masters: masters, Directory: a.directory(), Store: a.keys, Tasks: s.tasks, Clock: s.clock, RoundsEnd: s.roundsEnd}
	job.Foreign, job.Ignored = s.isForeign, s.keyRules.ignored.match
	job.Progress = func(p converge.Progress) error {
		if s.clock.Now() < a.renewAt {
			return nil
		}
		return a.renew(ctx, p)
	}
	if s.off.Compare {
		return a.finish(ctx, nil)
	}
	disputed, err := converge.All(ctx, job)
	for err == nil {
		if err = a.finish(ctx, disputed); err != nil || len(disputed) == 0 {
			break
		}
		if err = s.tasks.Sleep(ctx, time.Second); err == nil {
			disputed, err = converge.Keys(ctx, job, disputed)
		}
	}
	return err
}

// renew extends the lease, and tells the other proxies how far the comparison is.
func (a *attempt) renew(ctx context.Context, p converge.Progress) error {
	switch {
	case a.note.State != noteComparing:
	case len(p.Stranded) > 0:
		a.note.Reason, a.note.Wait = a.strandedReason(p), 0
	case p.Waiting > 0:
		a.note.Reason, a.note.Wait = fmt.Sprintf("the masters differ (keys: %d, such as %s) and are being repaired", p.Waiting, example(p.Example)), 0
	default:
		a.note.Reason, a.note.Wait = "the masters are being compared", a.remaining(p.Read).Milliseconds()
	}
	return a.write(ctx)
}

func (a *attempt) strandedReason(p converge.Progress) string {
	names := example(p.Stranded[0]) + " on " + a.peers[p.Holder].Name()
	for _, name := range p.Stranded[1:min(len(p.Stranded), exampleKeys)] {
		names += ", " + example(name)
	}
	return fmt.Sprintf("a resync would spread what another program has written (keys: %d, such as %s); "+
		"move those keys, let them expire, or set --ignore-foreign-keys", len(p.Stranded), names)
}

// remaining estimates how long the comparison will take, from its pace so far.
func (a *attempt) remaining(read int64) time.Duration {
	pace := usualPace
	if read > 0 {
		pace = (a.reconciler.clock.Now() - a.began) / time.Duration(read)
	}
	return time.Duration(max(a.keyCount()-read, 0))*pace + verifyPeriod
}

// finish stores the note "verified".
func (a *attempt) finish(ctx context.Context, disputed []string) error {
	if err := replica.VouchAll(a.peers); err != nil {
		return err
	}
	a.note = note{State: noteVerified, Admissions: a.note.Admissions, Attempt: a.note.Attempt, Proxies: a.note.Proxies, Disputed: len(disputed)}
	for _, key := range disputed[:min(len(disputed), exampleKeys)] {
		a.note.Examples = append(a.note.Examples, example(key))
	}
	return a.write(ctx)
}

// write replaces the note on one member after the other, so that the first member decides
// between two proxies. A note with disputed keys expires too, so that another proxy takes over.
func (a *attempt) write(ctx context.Context) error {
	s, text := a.reconciler, a.note.String()
	if now := s.roster(); !slices.Equal(now.peers, a.peers) || now.fingerprint() != a.note.Admissions {
		return replica.ErrMoved
	}
	extra := leaseTrips * time.Duration(len(a.peers)) * a.perTrip()
	ttl := noteLife + s.times().TwoRounds() + extra
	if a.note.State == noteVerified && a.note.Disputed == 0 {
		ttl = 0
	}
	a.renewAt = s.clock.Now() + verifyPeriod + extra/4
	for i, p := range a.peers {
		switch swapped, err := p.IO().SwapNote(ctx, verifiedKey(s.config.Name), a.texts[i], text, ttl.Milliseconds()); {
		case err != nil:
			return replica.Blame(p, err)
		case !swapped:
			return errSuperseded
		}
		a.texts[i] = text
	}
	return nil
}

func example(key string) string { return strconv.Quote(fmt.Sprintf("%.*s", exampleRunes, key)) }
