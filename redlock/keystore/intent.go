package keystore

import (
	"cmp"
	"errors"
	"slices"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register"
)

// This file has the stored state of transactions, and the steps that change it. Neither an
// intent nor a commit record expires, so no failure can leave half of a transaction.

// intent reserves a group for a transaction, and keeps some of its keys frozen. It is a
// stored format, and is replaced rather than modified.
type intent struct {
	ID      uint64   `json:"id"`
	Primary []byte   `json:"primary"`          // the group that decides the transaction
	Keys    [][]byte `json:"keys"`             // sorted
	Wanted  bool     `json:"wanted,omitempty"` // another proxy is waiting
}

// commit is the record, in its primary, that a transaction has happened. It has a patch for
// each group with an intent, and stays until all are applied. It is a stored format.
type commit struct {
	ID      uint64  `json:"id"`
	Patches []patch `json:"patches"`
}

// errAborted says that another proxy removed a transaction's intent.
var errAborted = errors.New("the transaction was aborted")

func (g *group) reservedFor(id uint64) bool { return g.meta.Intent != nil && g.meta.Intent.ID == id }

// blocked is a step that replies with the group's *intent, and asks its proxy to yield afterwards.
// A writer does so at once, because it has the promise for which a poll would have to compete.
func (g *group) blocked() register.Result {
	in := *g.meta.Intent
	if in.Wanted || g.s.runs(&in) {
		return unchanged(&in)
	}
	in.Wanted, g.meta.Intent = true, &in
	return changed(&in)
}

// reserve is a step that stores an intent, or widens it if again is set. It replies with a
// *snapshot of its keys, or with the *intent in the way.
func (g *group) reserve(in intent, again bool) register.Result {
	switch {
	case again && !g.reservedFor(in.ID):
		return unchanged(errAborted)
	case again:
		in.Wanted = g.meta.Intent.Wanted
	case g.meta.Intent != nil:
		return g.blocked()
	}
	g.meta.Intent = &in
	for _, key := range in.Keys {
		g.freeze(key)
	}
	r := g.snapshot(in.Keys)
	r.Write, r.TTL = true, redlock.Forever
	return r
}

// commit is the step at which a transaction takes effect.
func (g *group) commit(c commit) register.Result {
	if !g.reservedFor(c.ID) && !g.s.r.Off.Aborted {
		return unchanged(errAborted)
	}
	g.meta.Commits = append(g.meta.Commits, c)
	return changed(nil)
}

// release is a step that replaces an intent with its patch. It replies with the *intent, or
// with nil if that was already gone.
func (g *group) release(id uint64, p patch) register.Result {
	if !g.reservedFor(id) {
		return unchanged(nil)
	}
	in := g.meta.Intent
	g.meta.Intent = nil
	r := g.apply(p, in)
	for _, key := range in.Keys {
		g.wrote(key, redlock.Forever)
	}
	return r
}

// release releases a transaction's intents in the groups of some patches.
func (s *Store) release(id uint64, patches []patch, done func([]register.Result, error)) {
	results, errs := make([]register.Result, len(patches)), make([]error, len(patches))
	s.each(len(patches), func(i int, next func()) {
		p := patches[i]
		release := func(g *group) register.Result {
			r := g.release(id, p)
			r.Allowance = fanOutTime(len(patches))
			return r
		}
		s.submit(&register.Op{Group: p.Group, MaxValue: s.maxValue(len(patches))}, release, func(r register.Result, err error) {
			results[i], errs[i] = r, err
			s.wake(string(p.Group), id)
			next()
		})
	}, func() { done(results, cmp.Or(errs...)) })
}

// complete applies a committed transaction, and then deletes its record.
func (s *Store) complete(primary []byte, c commit, done func([]register.Result, error)) {
	s.release(c.ID, c.Patches, func(results []register.Result, err error) {
		if err == nil || s.r.Off.Applied {
			s.submit(&register.Op{Group: primary}, func(g *group) register.Result {
				n := len(g.meta.Commits)
				g.meta.Commits = slices.DeleteFunc(g.meta.Commits, func(other commit) bool { return other.ID == c.ID })
				return register.Result{Write: len(g.meta.Commits) < n, TTL: redlock.Forever}
			}, func(register.Result, error) {}) // the scrub finds a record that stays
		}
		done(results, err)
	})
}

// resolve removes the intent that a group has from a stalled transaction. It completes the
// transaction if its primary has a commit record, and aborts it otherwise.
func (s *Store) resolve(name string, in *intent, done func(error)) {
	released := func(_ []register.Result, err error) { done(err) }
	s.submit(&register.Op{Group: in.Primary}, func(g *group) register.Result {
		if i := slices.IndexFunc(g.meta.Commits, func(c commit) bool { return c.ID == in.ID }); i >= 0 {
			return unchanged(g.meta.Commits[i])
		}
		return g.release(in.ID, patch{})
	}, func(r register.Result, err error) {
		switch c, committed := r.Reply.(commit); {
		case err != nil:
			done(err)
		case committed:
			s.complete(in.Primary, c, released)
		default:
			s.release(in.ID, []patch{{Group: []byte(name)}}, released)
		}
	})
}
