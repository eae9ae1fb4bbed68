package masters

import (
	"bytes"
	"slices"

	"redlock-proxy/internal/admission"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/register/acceptor"
)

// An embedded master shows every value. This file models what the scripts withhold, for the simulation.

// withholds reports whether a master replaces a string by its size in the answer to a swap.
func withholds(sizes admission.Sizes, c *redlock.Call, value []byte) bool {
	t := c.Table
	switch {
	case c.Whole || len(value) <= sizes.Large:
		return false
	case c.Floor != 0:
		return !bytes.Equal(value, t.Token)
	case codec.FormOf(c) == codec.FormNative && len(t.Absent.Value) <= sizes.Large:
		return false
	}
	lengths := []int{len(t.Other.Value), len(t.Wrong.Value)}
	for k := range t.Keys() {
		p := t.Part(k)
		lengths = append(lengths, len(p.Token), len(p.Absent.Value), len(p.Mine.Value))
	}
	return !slices.Contains(lengths, len(value))
}

// unlessWithheld returns the call, or one without its effect on a value that is withheld.
func (s *store) unlessWithheld(now int64, sizes admission.Sizes, c *redlock.Call) *redlock.Call {
	if c.Table.Other.Effect == redlock.Keep {
		return c
	}
	if e, _ := s.find(now, c.Table.Key); !withholds(sizes, c, e.value) {
		return c
	}
	idle, table := *c, *c.Table
	idle.Table, table.Other.Effect = &table, redlock.Keep
	return &idle
}

// answer returns what the proxy learns of a verdict.
func (v *verdict) answer(sizes admission.Sizes, c *redlock.Call) redlock.Answer {
	a := redlock.Answer{Status: redlock.Answered, Before: v.before, End: v.end, Mine: v.mine, Applied: v.applied, And: slices.Clone(v.and)}
	withhold := func(state *redlock.State) {
		if withholds(sizes, c, state.Value) {
			a.Withheld, state.Value = a.Withheld+len(state.Value), nil
		}
	}
	withhold(&a.Before)
	for i := range a.And {
		withhold(&a.And[i])
	}
	return a
}

// withheldGroup returns the size with which a master answers a step instead of taking it, or 0.
func (s *store) withheldGroup(now int64, sizes admission.Sizes, c *redlock.Call) (size int) {
	if c.Whole || c.Step.Kind == acceptor.Accept || c.Step.OmitsValue {
		return 0
	}
	if e, _ := s.find(now, c.Table.Key); e.record != nil {
		size = len(e.record.Value)
	}
	for _, shown := range s.copiesAt(now, c.Table.Key, c.Step.Keys) {
		size += len(shown.Token)
	}
	if size <= sizes.LargeGroup() {
		return 0
	}
	return size
}
