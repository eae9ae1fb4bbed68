package keyscan

import (
	"redlock-proxy/internal/glob"
	"redlock-proxy/internal/keyname"
	"redlock-proxy/internal/stage"
	"redlock-proxy/redlock/keystore"
	"redlock-proxy/redlock/masters/internal/replica"
)

// A name that does not match the pattern matters only if it is a group with matching keys that
// have no name of their own on the masters. In record format 4 these are the resident keys.

// nextNames returns the names at a cursor, and the next cursor.
func (s *scan) nextNames(c cursor, count int) (names []string, next cursor, err error) {
	next, err = s.advance(c, func(l Lister, position uint64) (end uint64, err error) {
		names, end, err = s.names(l, position, count)
		return end, err
	})
	return names, next, err
}

// names returns those names on a page of one master under which matching keys may be reported.
func (s *scan) names(l Lister, position uint64, count int) (names []string, next uint64, err error) {
	unified := s.stage == stage.Unified
	needsGroups := !unified || glob.MayMatchPrefix(string(s.filter.Pattern), keyname.ResidentPrefix)
	page, next, err := l.Scan(position, count, s.filter.Pattern, needsGroups)
	if page = replica.WithoutOwn(page); err != nil || !unified || s.filter.AcceptsAnyName() {
		return page, next, err
	}
	var groups []string
	for _, name := range page {
		if s.filter.Accepts(name, s.filter.Type) {
			names = append(names, name)
		} else if needsGroups && name == replica.GroupOf(name) {
			groups = append(groups, name)
		}
	}
	// This master may lag, but a value that a quorum has accepted is on some master of the walk.
	found, err := l.Values(groups, replica.ReadBytes, keystore.ResidentSigns())
	for _, v := range found {
		names = append(names, groups[v.Index])
	}
	return names, next, err
}
