package membership

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
)

// The set of masters is what the records say, see change.go; a proxy's own list
// only tells how to reach them. Which of them has which place is found out from each
// master's own record, and where it has none from its identity and its name.

// setInForce is a record of the newest set of masters among those found, nil
// without any. The error says that they disagree.
func setInForce(found []*Record) (*Record, error) {
	ids := distinct(found, func(a, b *Record) bool { return a.ID == b.ID })
	if len(ids) == 0 {
		return nil, nil
	}
	if len(ids) > 1 {
		// A master that was taken from another quorum is outvoted by its peers here.
		ids = slices.DeleteFunc(ids, func(r *Record) bool {
			newest := newestOf(found, r.ID)
			return countOf(found, func(o *Record) bool { return o.ID == r.ID }) < len(newest[0].Admitted)/2+1
		})
	}
	if len(ids) != 1 {
		return nil, errors.New(disagree)
	}
	sets := newestOf(found, ids[0].ID)
	if len(sets) > 1 && !slices.ContainsFunc(sets, func(r *Record) bool { return decided(found, r) }) {
		if set := chooseRival(found, sets); set != nil {
			return set, nil
		}
	}
	if len(sets) > 1 {
		sets = slices.DeleteFunc(sets, func(r *Record) bool { return !decided(found, r) })
	}
	if len(sets) != 1 {
		return nil, errors.New(disagree)
	}
	return sets[0], nil
}

const disagree = "the masters belong to different quorums or member sets, and none has a majority: list the masters of one quorum only"

// newestOf is one record of each of the newest sets of a quorum. There are
// several only if two changes were begun at once.
func newestOf(found []*Record, id string) []*Record {
	epoch := uint64(0)
	for _, r := range found {
		if r != nil && r.ID == id {
			epoch = max(epoch, r.Epoch)
		}
	}
	of := slices.DeleteFunc(slices.Clone(found), func(r *Record) bool { return r == nil || r.ID != id || r.Epoch != epoch })
	return distinct(of, (*Record).SameSet)
}

// decided reports whether a majority of the masters from before a change has
// it, or had. There is only one such change: they take none but the first.
func decided(found []*Record, set *Record) bool {
	before := cmp.Or(set.Before, len(set.Admitted))
	proves := func(r *Record) bool { return r.SameSet(set) && r.Decided || set.sealedBy(r) }
	return countOf(found, proves) > 0 || stayersWith(found, set) >= min(before/2+1, set.stay())
}

// stayersWith counts the masters from before a change that have it.
func stayersWith(found []*Record, set *Record) int {
	return countOf(found, func(r *Record) bool { return r.SameSet(set) && (set.From == nil || set.From[r.Place-1] != 0) })
}

// stay is how many masters were in the set before it, too.
func (r *Record) stay() int {
	if r.From == nil {
		return len(r.Admitted)
	}
	return len(slices.DeleteFunc(slices.Clone(r.From), func(place int) bool { return place == 0 }))
}

func countOf(found []*Record, which func(*Record) bool) (n int) {
	for _, r := range found {
		if r != nil && which(r) {
			n++
		}
	}
	return n
}

// distinct is one of each class of equal records.
func distinct(found []*Record, equal func(a, b *Record) bool) (kinds []*Record) {
	for _, r := range found {
		if r != nil && !slices.ContainsFunc(kinds, func(k *Record) bool { return equal(k, r) }) {
			kinds = append(kinds, r)
		}
	}
	return kinds
}

// findPlaces finds the place of each master, by what is the surest sign of it.
func (m *evaluation) findPlaces() {
	set := &m.merged
	m.masters = slices.Repeat([]int{Nobody}, len(set.Admitted))
	free := func(k int) bool { return !slices.Contains(m.masters, k) }
	place := func(fits func(i, k int) bool) {
		for i := range m.masters {
			for k := range m.all {
				if m.masters[i] == Nobody && free(k) && fits(i, k) {
					m.masters[i] = k
				}
			}
		}
	}
	recorded := func(i, k int) bool { r := m.found[k]; return r != nil && r.SameSet(set) && r.Place == i+1 }
	admitted := func(i, k int) bool { return m.all[k].Open && set.Admitted[i].Identity == m.all[k].ID.String() }
	place(func(i, k int) bool { return recorded(i, k) && admitted(i, k) }) // not one with a copy of its data
	place(recorded)
	place(func(i, k int) bool {
		r := m.found[k]
		return r != nil && set.follows(r) && r.Place == set.From[i]
	})
	place(admitted)
	// A claim may be another proxy's guess, see fillLastPlaces. All must follow the same one.
	place(func(i, k int) bool { return m.all[k].Open && set.Admitted[i].Identity == claimFor(m.all[k].ID) })
	place(func(i, k int) bool { return i < len(set.Masters) && set.Masters[i] == m.all[k].Name })
	place(func(i, k int) bool {
		return m.Voters != nil && m.Voters.Set == set.SetName() && m.Voters.Masters[i] == k
	})
	if !m.knowsNames() {
		m.fillLastPlaces(free)
	} else if m.knowsAllNames() { // such a guess may have given a member's place to another
		m.fillLastPlaces(func(k int) bool { return free(k) && slices.Contains(set.Masters, m.all[k].Name) })
	}
	m.sortByPlace()
}

// fillLastPlaces is for a proxy that has other names for the masters than who wrote
// the records: as many masters as places are left, so each has one. Which one does
// not matter to a master that has lost everything; but one that can not be
// reached may have its place, and who takes that turns it out.
func (m *evaluation) fillLastPlaces(free func(int) bool) {
	var masters, places []int
	for k := range m.all {
		if !free(k) {
			continue
		}
		if !m.all[k].Open {
			return
		}
		masters = append(masters, k)
	}
	for i, k := range m.masters {
		if k == Nobody {
			places = append(places, i)
		}
	}
	if len(masters) != len(places) {
		return
	}
	for j, i := range places {
		m.masters[i] = masters[j]
	}
}

// knowsNames reports whether any name in the records is among this proxy's.
func (m *evaluation) knowsNames() bool {
	return slices.ContainsFunc(m.all, func(v View) bool { return slices.Contains(m.merged.Masters, v.Name) })
}

func (m *evaluation) knowsAllNames() bool {
	names := namesOf(m.all)
	return !slices.ContainsFunc(m.merged.Masters, func(name string) bool { return !slices.Contains(names, name) })
}

// orderByIdentity gives the places of a first start, the same at every proxy.
func (m *evaluation) orderByIdentity() {
	slices.SortFunc(m.masters, func(a, b int) int { return cmp.Compare(m.all[a].ID.String(), m.all[b].ID.String()) })
	m.sortByPlace()
	m.merged.Masters = namesOf(m.views)
	m.merged.ID = m.newID()
}

// sortByPlace sorts what is known by place.
func (m *evaluation) sortByPlace() {
	n := len(m.masters)
	m.views, m.records, m.statuses = make([]View, n), make([]*Record, n), make([]Status, n)
	m.previous, m.outdated = make([]bool, n), make([]bool, n)
	for i, k := range m.masters {
		if k == Nobody {
			m.views[i] = View{Name: m.absentName(i), Reason: ReasonUnknownMember}
			m.statuses[i].Reason = ReasonUnknownMember
			continue
		}
		m.views[i], m.statuses[i].Reason = m.all[k], m.why[k]
		switch r := m.found[k]; {
		case r == nil:
		case r.SameSet(&m.merged) && r.Place == i+1:
			m.records[i] = r
		case m.merged.follows(r) && r.Place == m.merged.From[i]:
			m.previous[i] = true
		case r.ID == m.merged.ID && r.Epoch+1 < m.merged.Epoch, m.merged.beats(r),
			m.merged.outlives(r) && !r.Decided && !m.merged.follows(r): // an earlier change that lost, or its seal
			m.outdated[i] = true
		default:
			m.statuses[i].Reason = cmp.Or(m.statuses[i].Reason, m.outside(k))
		}
	}
}

func (m *evaluation) absentName(i int) string {
	if i < len(m.merged.Masters) {
		return m.merged.Masters[i]
	}
	return fmt.Sprintf("master number %d", i+1)
}

// Changed is the record after the master at a place has left (or nobody), and
// another one has joined (or none): in its place if both.
func (r *Record) Changed(add string, leaves int, names []string) (*Record, error) {
	next := *r
	next.Epoch++
	next.Change, next.After, next.Decided = fmt.Sprintf("%08x", rand.Uint32()), r.Change, false
	next.Before = len(r.Admitted)
	next.Admitted, next.Masters, next.From = slices.Clone(r.Admitted), slices.Clone(names), nil
	serial := uint64(0)
	for i, a := range r.Admitted {
		serial = max(serial, a.Serial)
		next.From = append(next.From, i+1)
	}
	joins := Admission{Serial: serial + 1}
	switch {
	case add != "" && leaves != Nobody:
		next.Admitted[leaves], next.Masters[leaves], next.From[leaves] = joins, add, 0
	case add != "":
		next.Admitted, next.Masters, next.From = append(next.Admitted, joins), append(next.Masters, add), append(next.From, 0)
	default:
		next.Admitted = slices.Delete(next.Admitted, leaves, leaves+1)
		next.Masters = slices.Delete(next.Masters, leaves, leaves+1)
		next.From = slices.Delete(next.From, leaves, leaves+1)
	}
	switch n := len(next.Admitted); {
	case n == 0:
		return nil, errors.New("cannot remove the last master")
	case next.stay() == 0:
		return nil, errors.New("cannot replace the only master: add the new one, then remove the old one")
	case n > MaxMasters:
		return nil, fmt.Errorf("a quorum has at most %d masters", MaxMasters)
	case next.leavesFour():
		next.Change += next.anchor(r)
	}
	return &next, nil
}
