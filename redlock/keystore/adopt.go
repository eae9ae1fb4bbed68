package keystore

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"redlock-proxy/internal/invariant"
	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/register"
)

// note records the decision about a grant whose copies were frozen. It outlives the copies,
// or the grant would be adopted again. Marks are stored as notes too, see mark.go.
type note struct {
	Key     []byte
	Token   uint64 // XXH3
	ID      redlock.GrantID
	Adopted bool  // otherwise it had no quorum
	Age     int64 // milliseconds since the decision
	Life    int64 // the age at which it is dropped
}

func (n *note) left() int64 {
	if redlock.IsForever(n.Life) {
		return redlock.Forever
	}
	return n.Life - n.Age
}

// names reports whether the note is about a grant. Only the note of an adoption also matches if
// just one of them has an ID.
func (n *note) names(g redlock.Grant) bool {
	if !bytes.Equal(n.Key, g.Key) {
		return false
	}
	idMatches := n.ID == g.ID || n.Adopted && n.ID.Matches(g.ID)
	return idMatches && n.Token == xxh3.Hash(g.Token)
}

func findNote(notes []note, g redlock.Grant) *note {
	notes = notesOn(notes, g.Key)
	if i := slices.IndexFunc(notes, func(n note) bool { return n.names(g) }); i >= 0 {
		return &notes[i]
	}
	return nil
}

// adopt decides about the string locks in the view. One that a quorum holds replaces whatever
// the value has at its key, which can only be left from a write that was never chosen.
func (g *group) adopt() {
	for i := range g.view.Grants {
		switch grant := &g.view.Grants[i]; {
		case !g.view.Unified:
			g.excludeLock(grant)
		case g.noted(grant) && !g.s.r.Off.Noted:
		case g.presumes(grant):
			g.decide(grant, true)
		case grant.Tied && g.unrivalled(grant) && !g.s.r.Off.Tied:
			g.exclude(grant.Key, &tiedError{grant.Key, grant.ID, true})
		case grant.Outbid && !g.s.r.Off.Outbid && !g.s.r.Off.Undecided:
			g.exclude(grant.Key, errOutbid)
		case grant.Possible && !grant.Held && !g.s.r.Off.Undecided:
			g.exclude(grant.Key, g.undecidedError(grant))
		case !grant.Placeholder:
			g.decide(grant, grant.Held)
		}
	}
	g.dismissPlaceholders()
	for _, key := range g.view.Foreign {
		if g.Keys.LifeOf(key) == 0 {
			g.exclude(key, register.ErrForeign)
		}
	}
}

// Adopt decides the string locks at a frozen key, and reports whether it could.
func (s *Store) Adopt(key []byte, done func(decided bool)) {
	if s.Stage() < stage.Converting {
		done(true) // no key is frozen in record format 3
		return
	}
	op := &register.Op{Group: keyspace.Group(key), Keys: [][]byte{key}, ReadOnly: true}
	s.submit(op, func(g *group) register.Result { return unchanged(g.excluded[string(key)]) },
		func(_ register.Result, err error) { done(!errors.Is(err, errUndecided)) })
}

func (g *group) noted(grant *register.Grant) bool { return findNote(g.meta.Notes, grant.Grant) != nil }

// exclude makes tasks that use a key fail.
func (g *group) exclude(key []byte, err error) {
	if g.excluded == nil {
		g.excluded = map[string]error{}
	}
	g.excluded[string(key)] = err
}

func (g *group) decide(grant *register.Grant, held bool) {
	if c := invariant.For(g.s.r.Clock); c != nil {
		g.assertDecision(c, grant, held)
	}
	g.enact(grant, held)
}

// enact notes a decision about a grant, and stores the lock if it is held.
func (g *group) enact(grant *register.Grant, held bool) {
	s, life := g.s, min(grant.TTL, redlock.Forever)
	g.meta.Notes = addNote(g.meta.Notes, note{
		Key: grant.Key, Token: xxh3.Hash(grant.Token), ID: grant.ID, Adopted: held,
		Life: min(life+s.times.NoteMargin().Milliseconds(), redlock.Forever),
	})
	if held {
		if g.Keys.LifeOf(grant.Key) > 0 {
			g.replaced = append(g.replaced, grant.Key)
		}
		life = max(life, 1)
		id := cmp.Or(grant.ID, redlock.GrantID(s.newID()))
		g.Keys.SetLock(grant.Key, s.adopted(keyspace.Lock{Token: grant.Token, ID: id, Fence: grant.Fence, Plain: true}, life))
	}
	g.adopted = true
	s.q.NoteCopy(grant.Key)
	g.freeze(grant.Key)
	s.Tidy(grant.Key)
}

// voidRevoked notes the attempts that the register has just repeated. A copy that this view lacks
// could otherwise be adopted later, beside a placeholder. It has the TTL that the repeat gave the key.
func (g *group) voidRevoked(attempts []redlock.Grant) {
	for _, attempt := range attempts {
		decided := g.view.Names(attempt.Key) && g.excluded[string(attempt.Key)] == nil
		if attempt.ID != 0 && decided && findNote(g.meta.Notes, attempt) == nil {
			g.enact(&register.Grant{Grant: attempt, TTL: g.Keys.LifeOf(attempt.Key)}, false)
		}
	}
}

// unsettled reports whether a task must find out what became of some grants. It must then also
// write, so that an unfinished adoption of them cannot be completed later.
func (t *Task) unsettled() bool {
	return t.Handover != nil && len(t.Handover.Deleted)+len(t.Handover.Revoked) > 0
}

// finishRelease deletes the remaining copies of a release's targets. A master skips a release
// of several keys if one is frozen, which can leave too few copies to adopt but too many to ignore.
func (s *Store) finishRelease(t *Task) {
	if t.Handover == nil || s.r.Off.Skipped {
		return
	}
	for _, target := range t.Handover.Deleted {
		s.q.Discard(target)
	}
}

// settle completes what Redlock began. It returns an outcome or an error if the command must
// not run.
func (w *workspace) settle(h *redlock.Handover) (*redlock.Outcome, error) {
	adopted := func(g redlock.Grant) bool {
		n := findNote(w.notes, g)
		return w.isCurrent(g) || n != nil && n.Adopted
	}
	rivalled := func(g redlock.Grant) bool {
		l, ok := w.keys.Lock(g.Key)
		return ok && bytes.Equal(l.Token, g.Token) && !w.isCurrent(g)
	}
	remove := func(grants []redlock.Grant) {
		for _, g := range grants {
			if w.isCurrent(g) {
				w.keys.Do([][]byte{[]byte("DEL"), g.Key}, time.Time{})
			}
		}
	}
	adoptedAndGone := func(g redlock.Grant) bool { return adopted(g) && !w.isCurrent(g) }
	if slices.ContainsFunc(h.Revoked, adoptedAndGone) {
		return nil, ErrOvertaken
	}
	remove(h.Revoked)
	claimLost := h.Named && h.Claim && adoptedAndGone(h.Deleted[0])
	switch {
	case claimLost && !w.s.r.Off.Outrun:
		if w.keys.LifeOf(h.Deleted[0].Key) > 0 {
			return nil, errOutrun // it has lost, and must not touch the next value
		}
		return nil, nil // the deleted copies were void, and another claim has won
	case h.Named && slices.ContainsFunc(h.Deleted, func(g redlock.Grant) bool { return adopted(g) && rivalled(g) }):
		return nil, errOutrun // the deleted copies were void, and the client may hold the new grant
	case h.Named && slices.ContainsFunc(h.Deleted, func(g redlock.Grant) bool { return !w.isCurrent(g) }):
		remove(h.Deleted)
		return &h.Unadopted, nil
	case !slices.ContainsFunc(h.Deleted, func(g redlock.Grant) bool { return !adopted(g) }):
		return nil, nil
	case h.Certain || !slices.ContainsFunc(h.Deleted, rivalled):
		remove(h.Deleted)
		return &h.Unadopted, nil
	case slices.ContainsFunc(h.Deleted, func(g redlock.Grant) bool { return g.ID != 0 }):
		return nil, errOutrun
	}
	return nil, nil // a unique token has no next holder, so this is the lock
}

// isCurrent reports whether a grant is the lock that its key holds now.
func (w *workspace) isCurrent(g redlock.Grant) bool {
	l, ok := w.keys.Lock(g.Key)
	n := findNote(w.notes, g)
	if !ok || !bytes.Equal(l.Token, g.Token) {
		return false
	}
	if l.ID == g.ID {
		return true
	}
	// The note links the two if g has no ID, or if the adopted copies had none and the lock got a new one.
	adopted := n != nil && n.Adopted
	return adopted && (n.ID == 0 || n.ID == l.ID)
}
