// Package stamp orders the states of a master's data, so that a proxy can tell a restart from a
// restore. It does no I/O.
//
// Each database of a voting master has a stamp, which grows whenever a proxy stores the clock
// offsets there. A master that shows a lower stamp than it has acknowledged has lost writes.
package stamp

import (
	"redlock-proxy/redlock/membership"
	"strconv"
	"strings"
	"time"
)

// Stamp is a write that a master acknowledged under an admission. The zero value is none.
type Stamp struct {
	Number    int64
	Admission membership.Admission
}

// maxNumber keeps numbers exact in Lua.
const maxNumber = 1e15

// Parse returns the zero Stamp for a missing or invalid value.
func Parse(text string) (s Stamp) {
	text, _, _ = strings.Cut(text, ";")
	number, admission, _ := strings.Cut(text, " ")
	n, err := strconv.ParseInt(number, 10, 64)
	if err != nil || n <= 0 || n >= maxNumber || s.Admission.UnmarshalText([]byte(admission)) != nil {
		return Stamp{}
	}
	s.Number = n
	return s
}

// Prior returns the last stamp of the previous admission, which a master stores after a semicolon.
func Prior(text string) Stamp {
	_, text, _ = strings.Cut(text, ";")
	return Parse(text)
}

// String returns the stored form, "number serial identity".
func (s Stamp) String() string {
	return strconv.FormatInt(s.Number, 10) + " " + strconv.FormatUint(s.Admission.Serial, 10) + " " + s.Admission.Identity
}

// MarshalText implements [encoding.TextMarshaler].
func (s Stamp) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (s *Stamp) UnmarshalText(text []byte) error {
	*s = Parse(string(text))
	return nil
}

// First returns the stamp with which an admission follows s. It starts at the Unix time in
// milliseconds, so that numbers do not repeat after a restore or a second bootstrap.
func (s Stamp) First(a membership.Admission, wall time.Duration) Stamp {
	return Stamp{max(s.Number+1, wall.Milliseconds()), a}
}

// Before reports whether s is older than another stamp of the same member. Both parts must
// agree: a bootstrap resets the serial, and a proxy with a wrong clock can lower the number.
func (s Stamp) Before(other Stamp) bool {
	return s.Number < other.Number && s.Admission.Serial <= other.Admission.Serial
}

// List has the stamps of a set of masters. It goes by member index, because addresses can change hands.
type List struct {
	Set     string  `json:"set"`
	Members []Stamp `json:"members"`
}

// Renumber returns the index that a member of a set had in the named one. It returns false
// unless that is the same set or its predecessor, and has the member.
func Renumber(set *membership.Record, member int, name string) (int, bool) {
	if name == set.SetName() {
		return member, true
	}
	previous := membership.Record{ID: set.ID, Epoch: set.Epoch - 1, Change: set.After}
	if member >= len(set.From) || name != previous.SetName() {
		return 0, false
	}
	return set.From[member] - 1, set.From[member] > 0
}

// Of returns the stamp of a member of a set.
func (l List) Of(set *membership.Record, member int) Stamp {
	if i, ok := Renumber(set, member, l.Set); ok && i < len(l.Members) {
		return l.Members[i]
	}
	return Stamp{}
}
