package keystore

import (
	"time"

	"redlock-proxy/redlock/register"
)

// A task takes its followers into a transaction, as one unit. They are collected before the task
// is scheduled, so they read no group that the transaction held before they arrived. The rules of
// [Followers] hold: only a prefix takes effect, and none is repeated after an uncertain commit.

// minSpanning is how many followers on several groups make a transaction faster than running
// each command on its own reads.
const minSpanning = 2

// isFollowed reports whether a task's followers are worth a transaction on the keys that it has used.
func (s *Store) isFollowed(t *Task, used keyMap) bool {
	if !s.takesFollowers(t) {
		return false
	}
	spanning := 0
	for _, f := range t.Followers.Tasks() {
		if !f.mayFollow(used) {
			break
		}
		if _, one := commonGroup(f.Keys); !one {
			spanning++
		}
	}
	return spanning >= minSpanning
}

// collectUnit notes the followers that may join the task's transaction. It copies them, because
// later leaders get the same tasks. Reserving a group rewrites it, so a follower's own groups count
// towards the unit's size, estimated from those that only the leader has read.
func (s *Store) collectUnit(t *Task, read snapshots) {
	if t.unit = nil; !s.takesFollowers(t) {
		return
	}
	reserved, size := keyMap{}, 0
	reserved.merge(t.wanted)
	for _, original := range t.Followers.Tasks() {
		if !original.mayFollow(reserved) {
			return // an intent must not freeze the key of a string lock
		}
		f, groups := *original, len(reserved)
		f.leader = t
		f.wanted = keyMap{}.add(f.Keys...)
		f.misses = 0
		if len(reserved.add(f.Keys...)) > groups {
			size += read.sizeWithout(f.wanted)
		}
		if size >= maxChainReplies {
			return
		}
		t.unit = append(t.unit, &f)
	}
}

func (s *Store) takesFollowers(t *Task) bool {
	return t.Followers != nil && int64(s.now()) >= s.aloneUntil.Load()
}

// suspendUnits keeps the next leaders from reserving the same groups in vain.
func (s *Store) suspendUnits() { s.aloneUntil.Store(int64(s.now() + s.times.RegisterOp())) }

// maxWaste is the size of a transaction's groups from which a follower that is left out suspends units.
const maxWaste = 1 << 20

// sizeWithout returns the size of the groups, except some.
func (all snapshots) sizeWithout(except keyMap) (size int) {
	for group, snap := range all {
		if except[group] == nil {
			size += snap.size
		}
	}
	return size
}

// prefix is the part of a unit that has run in one execution of a transaction.
type prefix struct {
	last   *run // nil once a follower has been left out
	stored keyMap
	size   int
	end    time.Duration
}

// admits reports whether the next follower may run. One that keeps using new keys must not,
// because its clock has stopped before its leader's run: see [Task.missed].
func (p *prefix) admits(w *workspace, t *Task) bool {
	if p.last == nil || p.last.err != nil {
		return false // only a prefix of the unit may take effect
	}
	clockStopped := t.misses > 1
	if clockStopped || w.s.now() > p.end {
		return false
	}
	if p.stored == nil { // the leader's keys do not count
		p.stored = keyMap{}
		p.stored.addStored(p.last)
	}
	for i := range p.last.Accessed {
		if a := &p.last.Accessed[i]; a.stored() && !p.stored.has(a.Key) {
			p.stored.add(a.Key)
			p.size += len(w.keys.Dump(a.Key)) // the commit record may have to hold it
		}
	}
	p.size += t.leader.Followers.Size(p.last.Reply)
	return p.size < maxChainReplies
}

// dissolve aborts a transaction that has failed to reserve a group, and starts its leaders over
// alone. A follower may have named a foreign key, and full masters still serve reads.
func (x *transaction) dissolve() {
	x.s.suspendUnits()
	x.s.release(x.id, x.patches(nil), func([]register.Result, error) {
		x.s.finished(x, nil)
		for _, t := range x.tasks {
			if t.leader == nil {
				t.Followers, t.wanted = nil, nil
				x.s.route(t)
			}
		}
	})
}
