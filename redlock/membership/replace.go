package membership

import "strings"

// replacing ends the name of a change whose members are two that stay, a leaver and a joiner, in that order.
const replacing = "-replacing"

// Replacing is [Record.Changed] for the first step of a replacement among three masters: it adds
// the joiner, and tells every proxy that member i is to leave.
func (r *Record) Replacing(add string, i int, names []string) *Record {
	next, _ := r.Changed(add, Nobody, names) // a fourth can always join
	next.Change += replacing
	// The leaver and the third member exchange their indexes. From counts from 1.
	next.From[i], next.From[2] = 3, i+1
	next.Masters[i], next.Masters[2] = names[2], names[i]
	next.Admitted[i], next.Admitted[2] = r.Admitted[2], r.Admitted[i]
	return next
}

// Replacing reports whether the fourth member is replacing the third.
func (v *Voters) Replacing() bool { return len(v.Masters) == 4 && strings.HasSuffix(v.Set, replacing) }

// needsPair reports whether master i is the joiner of a replacement. It must not serve a resync
// with the leaver alone, because the other two may have ended this set.
func (m *evaluation) needsPair(i int) bool {
	return i == 3 && !m.Off.Witness && strings.HasSuffix(m.merged.Change, replacing)
}
