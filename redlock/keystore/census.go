package keystore

import (
	"bytes"
	"sync"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/redlock/register/acceptor"
)

// A master that missed an adoption still has its copy, and a resync can give that a quorum again.
// Only the note keeps the grant void then, so it stays until every master has shown that it has
// no copy. This takes a read of its own: a turn of the register must not wait for the slowest
// master, because clients queue behind it.

// census is a read of some keys of a group on every master.
type census struct {
	names [][]byte // by [acceptor.Copy.Key]

	mu      sync.Mutex
	missing membership.Bitset // the members still to be heard; none once it has ended
	clean   map[string]bool
}

// takeCensus calls done once, within a timeout, with the keys of which no master has a copy.
// There are none unless every master votes.
func (s *Store) takeCensus(group []byte, keys [][]byte, done func(clean map[string]bool)) {
	poll := s.q.NewPoll()
	masters, _ := poll.Size()
	c := &census{names: [][]byte{group}, missing: 1<<masters - 1, clean: map[string]bool{string(group): true}}
	if poll.Up() != c.missing {
		done(nil)
		return
	}
	step := &acceptor.Step{Kind: acceptor.Read, Freezes: true, OmitsValue: true}
	for _, key := range keys {
		if !bytes.Equal(key, group) {
			step.Keys = append(step.Keys, acceptor.Key{Name: key})
			c.names, c.clean[string(key)] = append(c.names, key), true
		}
	}
	answer := func(member int, a redlock.Answer) {
		if c.add(member, &a) {
			done(c.clean)
		}
	}
	s.r.Clock.AfterFunc(s.times.Timeout(), func() { answer(0, redlock.Answer{Status: redlock.Lost}) })
	poll.Ask(group, step, s.now()+s.times.Timeout(), answer)
}

// add counts an answer. It reports true for the one that ends the census.
func (c *census) add(member int, a *redlock.Answer) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.missing == 0:
		return false
	case !a.Votes || a.Step == nil:
		c.missing, c.clean = 0, nil
		return true
	}
	for _, shown := range a.Step.Copies {
		if shown.Key < len(c.names) && !shown.Foreign {
			delete(c.clean, string(c.names[shown.Key]))
		}
	}
	c.missing &^= 1 << member
	return c.missing == 0
}
