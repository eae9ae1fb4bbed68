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
	if m.Off.Order || m.Proposal == nil || !set.leavesFour() {
		return false
	}
	// Until some master has the change, only the first remaining one may get it.
	return i != set.firstStayer() && countOf(m.records, set.SameSet) == 0
}

// seal returns the record that seals master k, which is no member, or nil.
func (m *evaluation) seal(k int) []byte {
	set, old := &m.merged, m.found[k]
	if m.Off.Seal || set.Decided || !set.leavesFour() {
		return nil
	}
	// The leaver can stand in for only one of the three masters that stay.
	if stayersWith(m.records, set) < 2 {
		return nil
	}
	// The master must still have the record from before the change, and not that of a rival.
	if old == nil || !set.follows(old) {
		return nil
	}
	// It must be the leaver, in the incarnation that its record admits.
	if old.Place-1 != set.leaver() || old.Own().Identity != m.all[k].ID.String() {
		return nil
	}
	// Without a matching anchor, the change may have been written in any order, or the first
	// remaining master may have forgotten it.
	if !strings.HasSuffix(set.Change, set.anchor(old)) {
		return nil
	}
	sealed := *old // a set of its own, which is nobody's rival
	sealed.Change = "left-" + set.Change
	sealed.From = nil
	sealed.Decided = false
	return sealed.at(old.Place - 1)
}

func (r *Record) sealedBy(b *Record) bool { return b.ID == r.ID && b.Change == "left-"+r.Change }
