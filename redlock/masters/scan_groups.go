package masters

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"redlock-proxy/internal/keystore"
	"redlock-proxy/redlock/register"
	"redlock-proxy/redlock/register/acceptor"
)

// listedGroup is the value of a group during a scan.
type listedGroup struct {
	*keystore.Contents
	types  map[string]string // by key
	size   int               // of the encoded value, if it was read through the register
	ballot acceptor.Ballot   // that a quorum showed before that read
}

func listGroup(c *keystore.Contents, size int) *listedGroup {
	return &listedGroup{Contents: c, types: maps.Collect(c.Keys.All()), size: size}
}

// groupCache keeps large groups for one scan, because their keys are spread over all pages.
type groupCache struct {
	groups map[string]*listedGroup
	size   int
}

// cachedGroupBytes bounds the encoded size of a groupCache, unless one group is larger.
const cachedGroupBytes = 4 << 20

func (c *groupCache) add(name string, g *listedGroup) {
	if c.size += g.size; c.groups == nil || c.size > cachedGroupBytes {
		c.groups, c.size = map[string]*listedGroup{}, g.size
	}
	c.groups[name] = g
}

// groupVisitor gets the current value of a group.
type groupVisitor func(group string, contents *listedGroup) error

// eachGroup visits groups, of which the masters have shown the first bytes.
func (s *scan) eachGroup(groups []string, held [][]copied, visit groupVisitor) error {
	var undecided []string
	ballots := map[string]acceptor.Ballot{}
	for k, group := range groups {
		var contents *listedGroup
		switch c, cached := s.agreedCopy(held, k), s.cache.groups[group]; {
		case c == nil:
		case !c.truncatedAt(inlineBytes):
			contents = listGroup(s.contentsOf(c), 0)
		case cached != nil && cached.ballot == c.accepted():
			contents = cached
		default:
			ballots[group] = c.accepted()
		}
		if contents == nil || contents.Pending() {
			undecided = append(undecided, group)
		} else if err := visit(group, contents); err != nil {
			return err
		}
	}
	for some := range slices.Chunk(undecided, groupsAtOnce) {
		err := s.readGroups(some, func(group string, contents *listedGroup) error {
			if primary, reserved := contents.Primary(); reserved {
				return s.visitReserved(group, primary, contents, visit)
			}
			if ballot, large := ballots[group]; large {
				contents.ballot = ballot
				s.cache.add(group, contents)
			}
			return visit(group, contents)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// visitReserved visits a group that has an intent, with the transaction's writes if it has
// committed. Without a commit record it may also have finished, so the group is read again.
func (s *scan) visitReserved(group, primary string, contents *listedGroup, visit groupVisitor) error {
	return s.readGroups([]string{primary}, func(_ string, decision *listedGroup) error {
		if contents.ApplyCommitted(group, decision.Contents) {
			return visit(group, listGroup(contents.Contents, contents.size))
		}
		return s.readGroups([]string{group}, visit)
	})
}

// agreedCopy returns a copy of the kth group if a quorum shows the same ballot, or nil.
func (s *scan) agreedCopy(held [][]copied, k int) *copied {
	for _, of := range held {
		if of != nil && countColumn(held, k, func(c *copied) bool { return c.accepted() == of[k].accepted() }) >= s.voters.Need() {
			return &of[k]
		}
	}
	return nil
}

// readGroups visits groups as the register reads them.
func (s *scan) readGroups(groups []string, visit groupVisitor) error {
	contents, errs := make([]*listedGroup, len(groups)), make([]error, len(groups))
	var pending sync.WaitGroup
	pending.Add(len(groups))
	for i, group := range groups {
		s.register.Do(&register.Op{
			Group: []byte(group), ReadOnly: true,
			Run: func(value []byte, age time.Duration) register.Result {
				return register.Result{Reply: listGroup(s.inspect(slices.Clone(value), age), len(value))}
			},
			Done: func(r register.Result, err error) {
				contents[i], _ = r.Reply.(*listedGroup)
				errs[i] = err
				pending.Done()
			},
		})
	}
	pending.Wait()
	for i, err := range errs {
		if errors.Is(err, register.ErrString) || errors.Is(err, register.ErrForeign) {
			contents[i] = listGroup(s.inspect(nil, 0), 0)
		} else if err != nil {
			return err
		}
		if err := visit(groups[i], contents[i]); err != nil {
			return err
		}
	}
	return nil
}
