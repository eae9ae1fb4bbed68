package membership

import (
	"net/url"
	"slices"
	"strings"
)

// StringSet is a sorted list without duplicates. Its methods do not modify it.
type StringSet []string

// NewStringSet returns the set of some strings.
func NewStringSet(members []string) StringSet {
	return slices.Compact(slices.Sorted(slices.Values(members)))
}

// Has reports whether the set contains a string.
func (s StringSet) Has(member string) bool {
	_, found := slices.BinarySearch(s, member)
	return found
}

// Union returns the members of either set.
func (s StringSet) Union(other StringSet) StringSet { return NewStringSet(slices.Concat(s, other)) }

// Without returns the members that another set lacks.
func (s StringSet) Without(other StringSet) StringSet {
	return slices.DeleteFunc(slices.Clone(s), other.Has)
}

// Intersect returns the members of both sets.
func (s StringSet) Intersect(other StringSet) StringSet { return s.Without(s.Without(other)) }

// Includes reports whether the set has all members of another.
func (s StringSet) Includes(other StringSet) bool { return len(other.Without(s)) == 0 }

// MarshalText joins the members with commas. They are percent-encoded, because JSON would replace invalid UTF-8.
func (s StringSet) MarshalText() ([]byte, error) {
	escaped := make([]string, len(s))
	for i, member := range s {
		escaped[i] = url.PathEscape(member)
	}
	return []byte(strings.Join(escaped, ",")), nil
}

// UnmarshalText is the inverse of [StringSet.MarshalText].
func (s *StringSet) UnmarshalText(text []byte) (err error) {
	members := strings.Split(string(text), ",")
	for i := range members {
		if members[i], err = url.PathUnescape(members[i]); err != nil {
			return err
		}
	}
	*s = NewStringSet(members)
	return nil
}
