package keystore

import (
	"bytes"
	"time"

	"redlock-proxy/redlock"
)

// Redlock cannot renew a late grant whose key is frozen, and cannot repeat it once a pipelined command
// has followed. The register then extends the grant that it has adopted. Other commands may have run
// since, so this follows the rules of a renewal:
//
//   - It names the grant, and never creates a lock or shortens a TTL.
//   - If the grant was adopted, and is gone or shortened while its TTL still runs, a later command has
//     superseded it. The reply then promises nothing about that key.
//   - If it is gone without an adoption, or after its TTL, the acquire fails.

// extendLate takes the place of the task's Run.
func (w *workspace) extendLate(r *run, t *Task) error {
	for _, g := range t.Handover.Late {
		if err := w.extendAdopted(g); err != nil {
			return err
		}
	}
	r.Reply = redlock.Outcome{Case: redlock.CaseAbsent, Applied: true, Parts: make([]redlock.State, len(t.Keys)-1)}
	return nil
}

func (w *workspace) extendAdopted(g redlock.LateGrant) error {
	l, _ := w.keys.Lock(g.Key)
	life := w.keys.LifeOf(g.Key)
	promised := (g.Until - w.s.now() - w.s.r.Paused()).Milliseconds()
	held := l.ID == g.ID && bytes.Equal(l.Token, g.Token) && !w.hasLost(g.Grant)
	shortened := life < promised && !w.s.r.Off.Floor
	switch {
	case held && redlock.IsForever(life):
	case held && !shortened:
		w.keys.Do(commandFor(g.Key, &redlock.Leaf{Effect: redlock.Expire, TTL: max(g.TTL, life)}), time.UnixMilli(0))
	case promised <= 0, !w.isOnlyAdoption(g.Grant):
		return ErrTooLate
	}
	return nil
}
