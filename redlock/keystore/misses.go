package keystore

import "redlock-proxy/internal/fault"

// A run that uses a key which is not loaded is repeated with that key. A script that fails on an
// absent key thus reveals only one key per run, and each run costs a round trip.

var errRevealsKeysSlowly = fault.New(fault.Limit,
	"ERR redlock-proxy: this script ran out of time because it reveals its keys one by one; pass them in KEYS; nothing was changed")

// wantDeclared adds [Task.Declared] to the wanted keys once two runs have missed a key. Most scripts
// need no third run, and use only some of the keys that they declare.
func (p *spread) wantDeclared() {
	if p.t.misses < 2 || p.t.Declared == nil || p.wantsDeclared {
		return
	}
	p.wantsDeclared = true
	all := keyMap{}.add(p.t.Declared()...)
	all.merge(p.wanted)
	if len(all) <= maxReadGroups {
		p.wanted = all
	}
}

// overdueError is the error of a task on several groups that has run out of time.
func (t *Task) overdueError() error {
	if t.misses > maxTries && !t.unsettled() { // Redlock may have applied a part of an unsettled task
		return errRevealsKeysSlowly
	}
	return errContended
}
