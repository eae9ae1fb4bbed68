package lockuse

import (
	"fmt"

	"redlock-proxy/internal/keystore"
	"redlock-proxy/resp/keyspace"
)

// bond is the keys of a unit that has several. They must be on one side.
type bond struct {
	keys    []*key
	workers []workerName
}

// bind records that a unit uses some keys together.
func (r *Recognizer) bind(u *unit, keys []*key) {
	b := bond{keys: keys, workers: findWorkers(u, keys)}
	r.bonds = append(r.bonds, b)
	if u.writes && len(keys) > keystore.MaxGroups && b.groups() > keystore.MaxGroups {
		for _, k := range keys {
			k.unserved = fmt.Sprintf("one script or transaction uses more than %d keys without a common hash tag", keystore.MaxGroups)
		}
	}
}

func (b *bond) groups() int {
	groups := map[string]bool{}
	for _, k := range b.keys {
		groups[string(keyspace.Group(k.name))] = true
	}
	return len(groups)
}
