package membership

import (
	"slices"
	"strings"
)

// Voters are the masters that decide, each at its place of the quorum. Whatever counts
// votes keeps the voters it began with; once they have changed it gets no more votes,
// because a majority of one set is none of another.
type Voters struct {
	Masters []int    // by place, among the masters of this proxy; Nobody for one it does not know
	Names   []string // by place
	Set     string   // which set it is, see Record.SetName
}

// Nobody is where a member of the quorum is not among this proxy's masters.
const Nobody = -1

// ReasonVotersChanged is why what was sent before gets no votes.
const ReasonVotersChanged = "the set of masters has changed"

// QuorumID returns [Record.ID], or "" if no record has been read.
func (v *Voters) QuorumID() string {
	id, _, _ := strings.Cut(v.Set, "/")
	return id
}

// Need is how many of them are a quorum.
func (v *Voters) Need() int { return len(v.Masters)/2 + 1 }

func (v *Voters) Equal(o *Voters) bool {
	return v.Set == o.Set && slices.Equal(v.Masters, o.Masters) && slices.Equal(v.Names, o.Names)
}

// ValidUnder reports whether what began with these voters still gets votes while the
// present ones are in force. What began before any record was read does if it was
// right about who decides; what began when it was not known who has some place of the
// same set does, too, from those at the others.
func (v *Voters) ValidUnder(present *Voters) bool {
	switch {
	case v == present:
		return true
	case len(v.Masters) != len(present.Masters):
		return false
	case v.Set == "":
		return !slices.ContainsFunc(v.Masters, func(m int) bool { return !slices.Contains(present.Masters, m) })
	}
	for place, m := range v.Masters {
		if m != Nobody && m != present.Masters[place] {
			return false
		}
	}
	return v.Set == present.Set
}
