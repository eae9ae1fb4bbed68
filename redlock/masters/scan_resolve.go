package masters

import (
	"errors"
	"slices"
	"sync"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register"
	"redlock-proxy/resp/keyspace"
)

// A name on the masters is a plain lock, the record of a group with any number of client
// keys, or something that no proxy wrote. This file turns names into client keys.

const (
	typeNone   = "none"
	typeString = "string"
	typeHash   = "hash"

	inlineBytes  = 4 << 10 // a larger group is read through the register
	groupsAtOnce = 8       // that are read through the register
)

// resolve yields the matching client keys that are stored under some names.
func (s *scan) resolve(names []string, yield func(key string) error) error {
	types, err := s.types(len(s.listers), names)
	if err != nil {
		return err
	}
	var keys, hashes []string
	for k, name := range names {
		if typ := s.plainType(types, k); typ != typeNone && s.filter.accepts(name, typ) {
			keys = append(keys, name)
		}
		if slices.ContainsFunc(types, func(of []string) bool { return of != nil && of[k] == typeHash }) {
			hashes = append(hashes, name)
		}
	}
	if err := yieldAll(keys, yield); err != nil {
		return err
	}
	return s.resolveHashes(hashes, yield)
}

// plainType returns the type, other than hash, that the kth name may have on a quorum.
// Masters that are not read count for it: a lock that may be held must be listed.
func (s *scan) plainType(types [][]string, k int) string {
	for _, of := range types {
		if of != nil && of[k] != typeNone && of[k] != typeHash &&
			countColumn(types, k, func(typ *string) bool { return *typ == of[k] })+s.absent >= s.voters.Need() {
			return of[k]
		}
	}
	return typeNone
}

func (s *scan) resolveHashes(names []string, yield func(key string) error) error {
	held, err := s.copies(len(s.listers), names, inlineBytes)
	if err != nil {
		return err
	}
	var undecided []string
	for k, name := range names {
		keys, ok := s.agreedKeys(name, held, k)
		if !ok {
			undecided = append(undecided, name)
		}
		if err := yieldAll(keys, yield); err != nil {
			return err
		}
	}
	for groups := range slices.Chunk(undecided, groupsAtOnce) {
		if err := s.readGroups(groups, yield); err != nil {
			return err
		}
	}
	return nil
}

// agreedKeys returns the keys under the kth name if a quorum shows the same, complete value.
func (s *scan) agreedKeys(name string, held [][]copied, k int) (keys []string, ok bool) {
	foreign := countColumn(held, k, func(c *copied) bool { return c.kind == redlock.WrongType && c.record == nil })
	if foreign+s.absent >= s.voters.Need() && s.filter.accepts(name, typeHash) {
		return []string{name}, true
	}
	for _, of := range held {
		if of == nil || countColumn(held, k, func(c *copied) bool { return c.accepted() == of[k].accepted() }) < s.voters.Need() {
			continue
		}
		if !of[k].isAccepted() {
			return nil, true
		}
		record := of[k].record
		if value, ok := register.Value(record); ok && len(record.Value) < inlineBytes {
			return s.keysIn(value, time.Duration(-record.Born)*time.Microsecond), true
		}
	}
	return nil, false
}

// readGroups yields the keys of groups as the register reads them.
func (s *scan) readGroups(groups []string, yield func(key string) error) error {
	keys, errs := make([][]string, len(groups)), make([]error, len(groups))
	var pending sync.WaitGroup
	pending.Add(len(groups))
	for i, group := range groups {
		s.register.Do(&register.Op{
			Group: []byte(group), ReadOnly: true,
			Run: func(value []byte, age time.Duration) register.Result {
				return register.Result{Reply: s.keysIn(value, age)}
			},
			Done: func(r register.Result, err error) {
				keys[i], _ = r.Reply.([]string)
				errs[i] = err
				pending.Done()
			},
		})
	}
	pending.Wait()
	for _, err := range errs {
		if err != nil && !errors.Is(err, register.ErrString) && !errors.Is(err, register.ErrForeign) {
			return err
		}
	}
	return yieldAll(slices.Concat(keys...), yield)
}

// keysIn returns the matching keys in a group's value. One in an unknown format has none.
func (s *scan) keysIn(value []byte, age time.Duration) (keys []string) {
	group, err := keyspace.Decode(nil, value, age, s.quorum.Grace)
	if err != nil {
		return nil
	}
	for key, typ := range group.All() {
		if s.filter.accepts(key, typ) {
			keys = append(keys, key)
		}
	}
	return keys
}

// countColumn counts the masters whose kth answer matches.
func countColumn[T any](answers [][]T, k int, matches func(*T) bool) (n int) {
	for _, of := range answers {
		if of != nil && matches(&of[k]) {
			n++
		}
	}
	return n
}

func yieldAll(keys []string, yield func(key string) error) error {
	for _, key := range keys {
		if err := yield(key); err != nil {
			return err
		}
	}
	return nil
}
