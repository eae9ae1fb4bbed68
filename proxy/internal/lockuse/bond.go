package lockuse

import (
	"fmt"
	"slices"
	"strings"

	"redlock-proxy/internal/keystore"
	"redlock-proxy/proxy/internal/keyshape"
	"redlock-proxy/resp/keyspace"
)

// bond is the keys of a unit that has several. They must be on one side.
type bond struct {
	keys       []*key
	parameters []string // the unit's arguments that are a part of a key's name, longest first
}

// noteArguments keeps the arguments that could name a worker, until the unit is complete.
func (u *unit) noteArguments(args [][]byte) {
	const maxArguments, maxLength = 64, 256
	for _, arg := range args {
		if len(u.arguments) < maxArguments && len(arg) <= maxLength {
			u.arguments = append(u.arguments, string(arg))
		}
	}
}

// bind records that a unit uses some keys together.
func (r *Recognizer) bind(u *unit, keys []*key) {
	b := bond{keys: keys}
	for _, arg := range u.arguments {
		isPart := slices.ContainsFunc(keys, func(k *key) bool { return k.indexOfPart(arg) >= 0 })
		if isPart && !slices.Contains(b.parameters, arg) && mayNameWorker(arg) {
			b.parameters = append(b.parameters, arg)
		}
	}
	slices.SortStableFunc(b.parameters, func(a, b string) int { return len(b) - len(a) })
	r.bonds = append(r.bonds, b)
	if u.writes && len(keys) > keystore.MaxGroups && b.groups() > keystore.MaxGroups {
		for _, k := range keys {
			k.unserved = fmt.Sprintf("one script or transaction uses more than %d keys without a common hash tag", keystore.MaxGroups)
		}
	}
}

// mayNameWorker reports whether an argument could be an ID that a key's shape would not hide.
func mayNameWorker(arg string) bool {
	return hasFixedPart(keyshape.Of(arg)) && !keyshape.SoundsLikeLock(arg)
}

func (b *bond) groups() int {
	groups := map[string]bool{}
	for _, k := range b.keys {
		groups[string(keyspace.Group(k.name))] = true
	}
	return len(groups)
}

// indexOfPart returns where the key's name has a text between separators, after its prefix, or -1.
func (k *key) indexOfPart(text string) int {
	const separators = ":/.|#_-{}"
	i := strings.LastIndex(string(k.name), text)
	isBoundary := func(at int) bool { return at == len(k.name) || strings.IndexByte(separators, k.name[at]) >= 0 }
	if i > 1 && isBoundary(i-1) && isBoundary(i+len(text)) {
		return i
	}
	return -1
}

// hideParameters treats a unit's arguments as IDs in the shapes of its keys. With a pattern for one
// worker's key, such as "held_by:web-a", the same script of every other worker would be refused.
// The name of a lock stays, because its keys must remain distinct from those of unseen locks.
func (r *Recognizer) hideParameters() {
	for _, b := range r.bonds {
		ids := slices.DeleteFunc(slices.Clone(b.parameters), b.namesLock)
		for _, k := range b.keys {
			if n := slices.IndexFunc(ids, func(id string) bool { return k.indexOfPart(id) >= 0 }); n >= 0 {
				i := k.indexOfPart(ids[n])
				k.shape = keyshape.Of(string(k.name[:i]) + "\x00" + string(k.name[i+len(ids[n]):]))
			}
		}
	}
}

// namesLock reports whether a text is in the name of one of the bond's locks.
func (b *bond) namesLock(text string) bool {
	return slices.ContainsFunc(b.keys, func(k *key) bool {
		return k.evidence&(acquired|ownerChecked) != 0 && strings.Contains(string(k.name), text)
	})
}
