package keystore

import (
	"bytes"
	"errors"
	"slices"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/register"
)

// When a master joins an odd set, a bare majority becomes a tie that only the new master could
// break. A successful release leaves fewer copies, and a failed attempt is rolled back when its
// round ends. So the register adopts a grant that stays tied for longer than a round.
//
// An acquire adopts its own attempt at once, as after a pin. Either that attempt holds the key, or
// the key is free, and the acquire gets it in both cases.

// tiedError excludes a key whose only possible value is an undecided grant.
type tiedError struct {
	key  []byte
	id   redlock.GrantID
	half bool // exactly half of the masters hold it
}

// undecidedError returns the error for a grant that depends on a silent master.
func (g *group) undecidedError(grant *register.Grant) error {
	if grant.ID == 0 || grant.Placeholder || !g.unrivalled(grant) {
		return errMinority
	}
	return &tiedError{key: grant.Key, id: grant.ID}
}

// attempted reports whether the grant is a failed attempt of a task.
func (e *tiedError) attempted(t *Task) bool {
	return t.Handover != nil && slices.ContainsFunc(t.Handover.Revoked, func(g redlock.Grant) bool { return g.ID == e.id && bytes.Equal(g.Key, e.key) })
}

func (*tiedError) Error() string { return errMinority.Error() }
func (*tiedError) Unwrap() error { return errMinority }

// breakTie adopts a grant that has kept a task undecided for that long, and then runs the task
// again. It reports whether it does.
func (s *Store) breakTie(t *Task, err error) bool {
	tie, ok := errors.AsType[*tiedError](err)
	if !ok {
		return false
	}
	ownAttempt := tie.attempted(t) && !s.r.Off.Resumed
	if !ownAttempt && !s.staysTied(t, tie) {
		return false
	}
	op := &register.Op{Group: keyspace.Group(tie.key), Keys: [][]byte{tie.key}}
	s.submit(op, tie.adopt, func(register.Result, error) { s.retry(t, s.times.Settling(), err) })
	return true
}

func (s *Store) staysTied(t *Task, tie *tiedError) bool {
	if tie.half && tie.id != t.tied {
		t.tied, t.tiedAt = tie.id, s.now()
	}
	return tie.half && s.now() >= t.tiedAt+s.times.RoundsEnd() && s.now() <= t.tiedAt+s.times.RegisterOp()
}

// adopt is the step that adopts the grant if it is still tied.
func (e *tiedError) adopt(g *group) register.Result {
	now, ok := errors.AsType[*tiedError](g.excluded[string(e.key)])
	if !ok || now.id != e.id {
		return unchanged(nil) // the grant was decided, or is no longer the only possible value
	}
	tieEnded := e.half && !now.half
	if tieEnded || g.meta.Intent != nil {
		return unchanged(nil)
	}
	g.enact(g.undecided(e.key)[0], true)
	delete(g.excluded, string(e.key))
	return register.Result{Write: true, TTL: redlock.Forever}
}
