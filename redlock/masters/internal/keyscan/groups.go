package keyscan

import (
	"errors"
	"maps"
	"redlock-proxy/redlock/keystore"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/register"
	"redlock-proxy/redlock/register/acceptor"
	"slices"
	"sync"
	"time"
)

// inspect decodes a group's value. One in an unknown format has no keys.
func (d *Directory) inspect(value []byte, age time.Duration) *keystore.Contents {
	contents, err := keystore.Inspect(value, age, d.Quorum.Grace)
	if err != nil {
		contents, _ = keystore.Inspect(nil, 0, d.Quorum.Grace) // an empty value is valid
	}
	return contents
}

// ContentsOf decodes one master's value of a group, which must not be truncated.
func (d *Directory) ContentsOf(c *replica.Copy) *keystore.Contents {
	if c.Record == nil {
		return d.inspect(nil, 0)
	}
	value, _ := register.Value(c.Record)
	return d.inspect(value, time.Duration(-c.Record.Born)*time.Microsecond)
}

// ByGroup indexes keys, as positions in a list, by their groups.
type ByGroup struct {
	groups []string
	keys   map[string][]int
}

func (b *ByGroup) Add(key string, position int) {
	group := replica.GroupOf(key)
	if b.keys == nil {
		b.keys = map[string][]int{}
	}
	if b.keys[group] == nil {
		b.groups = append(b.groups, group)
	}
	b.keys[group] = append(b.keys[group], position)
}

// VisitGroups calls visit for each key with one master's value of its group. It skips groups
// of more than so many bytes.
func (d *Directory) VisitGroups(r replica.Reader, b *ByGroup, bytes int, visit func(position int, group *keystore.Contents)) error {
	return r.Copies(b.groups, bytes, func(batch []replica.Copy) {
		for i := range batch {
			if batch[i].TruncatedAt(bytes) {
				continue
			}
			contents := d.ContentsOf(&batch[i])
			for _, position := range b.keys[batch[i].Key] {
				visit(position, contents)
			}
		}
	})
}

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
func (s *scan) eachGroup(groups []string, held [][]replica.Copy, visit groupVisitor) error {
	var undecided []string
	ballots := map[string]acceptor.Ballot{}
	for k, group := range groups {
		var contents *listedGroup
		switch c, cached := s.agreedCopy(held, k), s.cache.groups[group]; {
		case c == nil:
		case !c.TruncatedAt(replica.InlineBytes):
			contents = listGroup(s.ContentsOf(c), 0)
		case cached != nil && cached.ballot == c.Accepted():
			contents = cached
		default:
			ballots[group] = c.Accepted()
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
func (s *scan) agreedCopy(held [][]replica.Copy, k int) *replica.Copy {
	for _, of := range held {
		if of != nil && replica.CountColumn(held, k, func(c *replica.Copy) bool { return c.Accepted() == of[k].Accepted() }) >= s.voters.Need() {
			return &of[k]
		}
	}
	return nil
}

// groupsAtOnce bounds the groups that are read through the register concurrently.
const groupsAtOnce = 8

// readGroups visits groups as the register reads them.
func (s *scan) readGroups(groups []string, visit groupVisitor) error {
	contents, errs := make([]*listedGroup, len(groups)), make([]error, len(groups))
	var pending sync.WaitGroup
	pending.Add(len(groups))
	for i, group := range groups {
		s.Register.Do(&register.Op{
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
		s.reads.Add(1)
		if err := visit(groups[i], contents[i]); err != nil {
			return err
		}
	}
	return nil
}
