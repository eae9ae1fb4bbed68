package masters

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/membership"
)

// Each application's [membership.Patterns] are a field of one hash in database 0. Every batch reads the
// membership record, so that has only a counter, which tells the proxies to read their entry again.
// Embedded masters store no entries.

// patternsRounds bounds the attempts to write an entry that other proxies keep changing.
const patternsRounds = 8

var errPatternsContended = errors.New("other proxies keep changing the stored patterns")

func patternsField(application string) string { return "application:" + url.PathEscape(application) }

// Placement is [Cluster.Phase] together with the counter of the stored patterns.
func (c *Cluster) Placement() (p membership.Placement, at time.Duration, known bool) {
	return agreedOn(c, func(r *membership.Record) membership.Placement {
		return membership.Placement{Phase: r.Phase, Revision: r.Revision}
	})
}

// SyncPatterns returns an application's entry once a majority stores it. It merges the entry that the
// caller already knows into each master's, which repairs missing and older copies.
func (c *Cluster) SyncPatterns(ctx context.Context, application string, known membership.Patterns) (membership.Patterns, error) {
	// Resyncs by release 0.12.0 can leave the only copy on a minority, and a new first entry would conflict with it.
	isPresent := func(entry membership.Patterns) bool { return entry.Serial > 0 }
	for range patternsRounds {
		merge := known.Merge
		copies, err := askMajority(ctx, c.databases[0].reconciler, isPresent, func(ctx context.Context, p peer) (membership.Patterns, error) {
			return p.updatePatterns(ctx, membership.RecordKey(c.cfg.Name), patternsField(application), merge)
		})
		if err != nil {
			return membership.Patterns{}, err
		}
		for _, entry := range copies {
			known = known.Merge(entry)
		}
		if !slices.ContainsFunc(copies, func(entry membership.Patterns) bool { return !entry.Equal(known) }) {
			return known, nil
		}
	}
	return membership.Patterns{}, errPatternsContended
}

// ProposePatterns is [Cluster.SyncPatterns] for a new entry. It returns another proxy's entry if that came
// first. The first master that answers decides that, so that concurrent proposals rarely close the entry.
func (c *Cluster) ProposePatterns(ctx context.Context, application string, proposal membership.Patterns) (membership.Patterns, error) {
	unlessOvertaken := func(stored membership.Patterns) membership.Patterns {
		if stored.Serial >= proposal.Serial {
			return stored
		}
		return proposal
	}
	peers, _ := c.databases[0].reconciler.voting()
	failure := errors.New("no master votes")
	for _, p := range peers {
		first, err := p.updatePatterns(ctx, membership.RecordKey(c.cfg.Name), patternsField(application), unlessOvertaken)
		if err == nil {
			return c.SyncPatterns(ctx, application, first)
		}
		failure = err
	}
	return membership.Patterns{}, failure
}

// RaiseRevision makes all proxies read their entries again before they extend a lease. The changed entry
// must already be on a majority.
func (c *Cluster) RaiseRevision(ctx context.Context) error {
	s := c.databases[0].reconciler
	// The answers bring the records up to date. With an older counter, a proxy that has read its entry
	// before the change could already have seen the raised value.
	answered := func(context.Context, peer) (bool, error) { return true, nil }
	if _, err := askMajority(ctx, s, func(ok bool) bool { return ok }, answered); err != nil {
		return err
	}
	s.reconcile(nil)
	s.mu.Lock()
	s.config.Revision = s.set.Revision + 1
	raised := s.config.Revision
	s.mu.Unlock()
	s.reconcile(nil) // a majority is enough
	if shown, _, _ := agreedOn(c, func(r *membership.Record) bool { return r.Revision >= raised }); !shown {
		return errRecords
	}
	return nil
}

// askMajority calls ask for every voting master, and returns the first answers of a majority that still
// votes afterwards. The other calls go on in the background, so that a hung master delays nobody. It waits for
// them only while no answer is conclusive.
func askMajority[T any](ctx context.Context, s *reconciler, conclusive func(T) bool, ask func(context.Context, peer) (T, error)) ([]T, error) {
	type result struct {
		answer T
		err    error
	}
	results, asked, need := make(chan result, len(s.ups)), 0, 1
	for _, u := range s.ups {
		state := u.snapshot()
		if !state.votes || !state.member || state.conn == nil {
			continue
		}
		asked, need = asked+1, u.need()
		go func() {
			p := peer{u, state.conn}
			answer, err := ask(ctx, p)
			if err == nil {
				err = p.Vouch()
			}
			results <- result{answer, err}
		}()
	}
	var answers []T
	failure := errors.New("too few masters vote")
	for range asked {
		r := <-results
		if r.err != nil {
			failure = r.err
			continue
		}
		if answers = append(answers, r.answer); len(answers) >= need && slices.ContainsFunc(answers, conclusive) {
			break
		}
	}
	if len(answers) < need {
		return nil, failure
	}
	return answers, nil
}

// updatePatterns replaces the master's copy of an entry by the result of change, which it returns. The
// write needs the key guard to exist.
func (p peer) updatePatterns(ctx context.Context, guard, field string, change func(membership.Patterns) membership.Patterns) (membership.Patterns, error) {
	ctx, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	text, err := p.control().ReadPatterns(ctx, field)
	for round := 0; err == nil; round++ {
		stored := membership.ParsePatterns(text)
		wanted := change(stored)
		switch {
		case wanted.Equal(stored):
			return stored, nil
		case round == patternsRounds:
			err = errPatternsContended
		default:
			text, err = p.control().SwapPatterns(ctx, guard, field, text, wanted.String())
		}
	}
	return membership.Patterns{}, fmt.Errorf("%w (at %s)", err, p.Name())
}

// copyPatterns merges the sources' entries into those of a master that is being restored. That includes
// the entries of applications whose proxies are not running.
func (s *reconciler) copyPatterns(ctx context.Context, marker string, to peer, sources []peer) error {
	if s.db != 0 {
		return nil
	}
	for _, source := range sources {
		index, err := source.control().ReadPatterns(ctx, replica.PatternsIndex)
		if err != nil {
			return err
		}
		for field := range strings.FieldsSeq(index) {
			text, err := source.control().ReadPatterns(ctx, field)
			if err != nil {
				return err
			}
			if _, err := to.updatePatterns(ctx, marker, field, membership.ParsePatterns(text).Merge); err != nil {
				return err
			}
		}
	}
	return nil
}
