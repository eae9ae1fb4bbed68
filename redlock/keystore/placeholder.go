package keystore

import (
	"bytes"
	"slices"

	"redlock-proxy/redlock/register"
)

// A resync that cannot tell which grant a master has lost at a key leaves a placeholder there.
// That master counts as silent for the key, but waiting for it is pointless. The key is decided
// once it has only one possible value, or when a client deletes it.
//
// Placeholders on a majority keep their key undecided until they expire. They may stand for a held
// lock that has no copy left, so neither they nor a single grant beside them can be decided.

// undecided returns the grants at a key that may or may not hold it.
func (g *group) undecided(key []byte) (grants []*register.Grant) {
	for i := range g.view.Grants {
		grant := &g.view.Grants[i]
		quorumUnknown := grant.Possible && !grant.Held
		if quorumUnknown && bytes.Equal(grant.Key, key) && !g.noted(grant) {
			grants = append(grants, grant)
		}
	}
	return grants
}

// presumes reports whether a grant whose quorum is only presumed can be adopted. If it
// was an orphan, that leaves a lock without a holder, but replaces nothing.
func (g *group) presumes(grant *register.Grant) bool {
	return grant.Presumed && g.unrivalled(grant)
}

// unrivalled reports whether an undecided grant is the only possible value of its key.
func (g *group) unrivalled(grant *register.Grant) bool {
	if g.s.r.Off.Unrivalled {
		return true
	}
	if g.Keys.LifeOf(grant.Key) != 0 {
		return false // the register has a value for the key
	}
	if g.meta.Intent != nil {
		return false // a transaction may have committed one
	}
	return len(g.undecided(grant.Key)) == 1
}

// dismissPlaceholders voids the placeholders of decided keys, so that Tidy removes them.
func (g *group) dismissPlaceholders() {
	for i := range g.view.Grants {
		grant := &g.view.Grants[i]
		if !grant.Placeholder || !g.view.Unified {
			continue
		}
		keyDecided := g.excluded[string(grant.Key)] == nil
		if keyDecided && !g.noted(grant) {
			g.decide(grant, false)
		}
	}
}

// decideForDelete decides a key with a placeholder for a task that deletes it whatever it holds.
// Each possible grant counts as held, even a placeholder, because the same write deletes it.
func (g *group) decideForDelete(t *Task) {
	if t.Handover == nil || !t.Handover.Unconditional || t.unsettled() {
		return
	}
	key := t.Keys[0]
	if !slices.ContainsFunc(g.view.Grants, func(grant register.Grant) bool { return grant.Placeholder && bytes.Equal(grant.Key, key) }) {
		return
	}
	for _, grant := range g.undecided(key) {
		g.enact(grant, true)
		delete(g.excluded, string(key))
	}
}
