package keystore

import (
	"maps"
	"slices"
	"time"

	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/register"
	"redlock-proxy/redlock/register/acceptor"
)

// snapshot is some keys of a group at one moment. It is not modified.
type snapshot struct {
	dumps    map[string][]byte
	excluded map[string]error
	notes    []note
	intent   *intent // if not nil, a transaction may have committed newer values
	version  acceptor.Ballot
	size     int
	taken    time.Duration
	revived  bool // see [spread.reread]

	peerWrite peerWrite
	setback   time.Duration // see [register.View.Setback]
}

// snapshot is a step that replies with a *snapshot.
func (g *group) snapshot(keys [][]byte) register.Result {
	snap := &snapshot{
		dumps: make(map[string][]byte, len(keys)), excluded: g.excluded, notes: slices.Clone(g.meta.Notes),
		intent: g.meta.Intent, version: g.view.Version, size: g.Keys.Size(), taken: g.s.now(),
		peerWrite: g.lastPeerWrite(g.view.Group), setback: g.view.Setback,
	}
	for _, key := range keys {
		snap.dumps[string(key)] = g.Keys.Dump(key)
	}
	return register.Result{Reply: snap, Needs: g.lacking(keys)}
}

// age is how far the TTLs in a snapshot have run down. Under an intent they are paused: a late
// reply may restart them at any time (see renew.go), and a transaction does not read again.
func (snap *snapshot) age(now time.Duration) time.Duration {
	if snap.intent != nil {
		return 0
	}
	return now - snap.taken
}

// snapshots holds one for each of some groups.
type snapshots map[string]*snapshot

func (all snapshots) has(key []byte) (ok bool) {
	if snap := all[string(keyspace.Group(key))]; snap != nil {
		_, ok = snap.dumps[string(key)]
	}
	return ok
}

// incomplete returns the groups of which a wanted key is missing, in order.
func (all snapshots) incomplete(wanted keyMap) []string {
	return slices.DeleteFunc(wanted.groups(), func(group string) bool {
		return !slices.ContainsFunc(wanted.keys(group), func(key []byte) bool { return !all.has(key) })
	})
}

// load returns a workspace with the keys of all snapshots. It is named after the largest group,
// whose size sets the budget of scripts.
func (s *Store) load(all snapshots) *workspace {
	largest := ""
	for group, snap := range all {
		if all[largest] == nil || snap.size > all[largest].size {
			largest = group
		}
	}
	w := &workspace{s: s, keys: keyspace.New([]byte(largest), s.q.Grace), excluded: map[string]error{}, loaded: all.has, history: snapshotHistory{s, all}, unified: s.Stage() != stage.Split}
	for group, snap := range all {
		w.notes, w.setback = append(w.notes, snap.notes...), max(w.setback, snap.setback)
		maps.Copy(w.excluded, snap.excluded)
		for key, dump := range snap.dumps {
			if err := w.keys.Restore([]byte(key), dump, snap.age(s.now()), false); err != nil {
				w.excluded[key] = err
			}
		}
		w.keys.ReserveIn([]byte(group), snap.size)
	}
	sortNotes(w.notes)
	return w
}

// patch is what tasks wrote to one group. It is a stored format.
type patch struct {
	Group  []byte  `json:"group"`
	Writes []write `json:"writes,omitempty"`

	ttl int64 // the shortest TTL that it sets, 0 for none
}

type write struct {
	Key     []byte `json:"key"`
	Dump    []byte `json:"dump,omitempty"` // empty for a deletion
	KeepTTL bool   `json:"keep_ttl,omitempty"`
}

// patches returns what some consecutive runs wrote, by group.
func (w *workspace) patches(runs ...*run) map[string]patch {
	all, seen := map[string]patch{}, map[string]bool{}
	for _, r := range runs {
		for i := range r.Accessed {
			a := &r.Accessed[i]
			if !a.Written {
				continue
			}
			group := keyspace.Group(a.Key)
			p := all[string(group)]
			ttl, left := w.keys.Lifetime(a.Key)
			p.Group = group
			setsTTL := ttl != 0 && left == ttl
			if setsTTL && (p.ttl == 0 || r.ttl < p.ttl) {
				p.ttl = r.ttl
			}
			if !seen[string(a.Key)] {
				p.Writes = append(p.Writes, write{a.Key, w.keys.Dump(a.Key), left != ttl && ttl == a.ttl && left == a.left})
			}
			all[string(group)], seen[string(a.Key)] = p, true
		}
	}
	return all
}

// apply is a step that stores a patch. The TTLs that it sets begin now.
func (g *group) apply(p patch, reply any) register.Result {
	for _, w := range p.Writes {
		life := g.Keys.LifeOf(w.Key)
		if err := g.Keys.Restore(w.Key, w.Dump, 0, w.KeepTTL); err != nil {
			reply = err
		}
		g.meta.Notes = unmark(g.meta.Notes, w.Key)
		g.wrote(w.Key, life)
	}
	r := changed(reply)
	if p.ttl != 0 {
		r.TTL = min(p.ttl, redlock.Forever)
	}
	return r
}
