package keyspace

import (
	"bytes"
	"cmp"
	"slices"
)

// members are the fields of a hash or the members of a set, sorted or not. They are in
// the order of their scores; without scores, these count in which order they came.
type members struct {
	list     []member
	searches int                // so far
	scores   map[string]float64 // by name, once there are many
	bytes    int                // the total length of names and values
}

// newMembers takes members that are in order.
func newMembers(all []member) members {
	m := members{list: all}
	for i := range all {
		m.bytes += len(all[i].name) + len(all[i].value)
	}
	return m
}

type member struct {
	score float64
	name  []byte
	value []byte // of a hash
}

// few is how many are searched one by one. An index of more costs about as many searches.
const few = 32

// find is the place of a member, -1 if there is none.
func (m *members) find(name []byte) int {
	if m.searches++; len(m.list) <= few || m.searches <= few {
		return slices.IndexFunc(m.list, func(x member) bool { return bytes.Equal(x.name, name) })
	}
	if m.scores == nil {
		m.scores = make(map[string]float64, 2*len(m.list))
		for _, x := range m.list {
			m.scores[string(x.name)] = x.score
		}
	}
	score, ok := m.scores[string(name)]
	if i := m.place(score, name); ok && i < len(m.list) && bytes.Equal(m.list[i].name, name) {
		return i
	}
	return -1
}

// place is where a member with that score belongs.
func (m *members) place(score float64, name []byte) int {
	i, _ := slices.BinarySearchFunc(m.list, member{score: score, name: name}, compareMembers)
	return i
}

// compareMembers is the order of a sorted set.
func compareMembers(a, b member) int {
	if c := cmp.Compare(a.score, b.score); c != 0 {
		return c
	}
	return bytes.Compare(a.name, b.name)
}

// insert adds what is not there yet.
func (m *members) insert(score float64, name []byte) {
	m.list = slices.Insert(m.list, m.place(score, name), member{score: score, name: name})
	if m.bytes += len(name); m.scores != nil {
		m.scores[string(name)] = score
	}
}

// rescore changes the score of the member at i. It moves only the members that it passes.
func (m *members) rescore(i int, score float64) {
	x := m.list[i]
	to := m.place(score, x.name)
	if to > i {
		to--
		copy(m.list[i:to], m.list[i+1:])
	} else {
		copy(m.list[to+1:], m.list[to:i])
	}
	x.score = score
	if m.list[to] = x; m.scores != nil {
		m.scores[string(x.name)] = score
	}
}

// put adds a member behind the others, unless it is there, and sets its value.
func (m *members) put(name, value []byte) (added bool) {
	if i := m.find(name); i >= 0 {
		m.bytes += len(value) - len(m.list[i].value)
		m.list[i].value = value
		return false
	}
	score := 0.0
	if n := len(m.list); n > 0 {
		score = m.list[n-1].score + 1
	}
	m.list = append(m.list, member{score, name, value})
	m.bytes += len(name) + len(value)
	if m.scores != nil {
		m.scores[string(name)] = score
	}
	return true
}

// remove takes the member out that is at a place.
func (m *members) remove(i int) {
	m.bytes -= len(m.list[i].name) + len(m.list[i].value)
	delete(m.scores, string(m.list[i].name))
	if i == 0 {
		m.list[0] = member{}
		m.list = m.list[1:]
		return
	}
	m.list = slices.Delete(m.list, i, i+1)
}

// take removes members by name, and counts them.
func (m *members) take(names [][]byte) (n int) {
	for _, name := range names {
		if i := m.find(name); i >= 0 {
			m.remove(i)
			n++
		}
	}
	return n
}
