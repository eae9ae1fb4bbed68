package membership

import (
	"fmt"
	"strings"
)

// A change that takes a master out of four needs all three that stay. If only two have it, the
// leaver stands in: a seal replaces its record, so that it can neither vote nor take a rival.
//
// Among rivals with the same leaver, breakTie follows the first remaining master without reading
// the leaver. So that master gets the change before any other, and must not have forgotten it.

// leavesFour reports whether the change removes or replaces one of four masters.
func (r *Record) leavesFour() bool { return r.Before == 4 && r.hasOrigins() && r.stay() == 3 }

// firstStayer is the lowest member index that is not the joiner's.
func (r *Record) firstStayer() int { return 1 - min(r.From[0], 1) }

// anchor ends the name of a change that may be sealed: it is the serial by which the first remaining
// master last voted. Releases that write a change in any order do not add it.
func (r *Record) anchor(old *Record) string {
	a := old.Admitted[r.From[r.firstStayer()]-1]
	if !a.Admits() {
		a.Serial--
	}
	return fmt.Sprint("-", a.Serial)
}

// awaitsFirst reports whether this proxy's proposal must not be written to master i yet.
func (m *evaluation) awaitsFirst(i int) bool {
	set := &m.merged
	return !m.Off.Order && m.Proposal != nil && set.leavesFour() && i != set.firstStayer() && countOf(m.records, set.SameSet) == 0
}

// seal returns the record that seals master k, which is no member, or nil.
func (m *evaluation) seal(k int) []byte {
	set, old := &m.merged, m.found[k]
	if m.Off.Seal || set.Decided || !set.leavesFour() || stayersWith(m.records, set) < 2 || old == nil || !set.follows(old) ||
		old.Place-1 != set.leaver() || old.Own().Identity != m.all[k].ID.String() || !strings.HasSuffix(set.Change, set.anchor(old)) {
		return nil
	}
	sealed := *old // a set of its own, which is nobody's rival
	sealed.Change, sealed.From, sealed.Decided = "left-"+set.Change, nil, false
	return sealed.at(old.Place - 1)
}

func (r *Record) sealedBy(b *Record) bool { return b.ID == r.ID && b.Change == "left-"+r.Change }
