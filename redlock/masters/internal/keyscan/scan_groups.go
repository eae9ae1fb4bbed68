package keyscan

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"redlock-proxy/redlock/keystore"
	"redlock-proxy/redlock/masters/internal/replica"
	"redlock-proxy/redlock/register"
	"redlock-proxy/redlock/register/acceptor"
)

// If a quorum shows the same ballot for a small group, one of these masters sends its value. Any
// other group is read through the register. That read is put off for as long as possible,
// because the keys of a large group are spread over all pages.

// listedGroup is a group with the names that its value will decide.
type listedGroup struct {
	name       string
	candidates []candidate
	size       int // of its encoded value; 0 if unknown
}

// groupList is a set of groups in the order in which they were added.
type groupList struct {
	all    []listedGroup
	byName map[string]int
}

// add adds a candidate to its group, and returns that. The pointer is valid until the next call.
func (l *groupList) add(group string, c candidate) *listedGroup {
	k, known := l.byName[group]
	if !known {
		if l.byName == nil {
			l.byName = map[string]int{}
		}
		k, l.byName[group] = len(l.all), len(l.all)
		l.all = append(l.all, listedGroup{name: group})
	}
	l.all[k].candidates = append(l.all[k].candidates, c)
	return &l.all[k]
}

func namesOf(groups []listedGroup) []string {
	names := make([]string, len(groups))
	for k := range groups {
		names[k] = groups[k].name
	}
	return names
}

// unreadGroups are the groups that a scan has still to read through the register.
type unreadGroups struct {
	groupList
	candidates  int
	memory      int // about how many bytes the candidates take
	sharedBytes int // the size of the groups that may have keys on further pages
}

const (
	maxUnreadMemory    = 8 << 20
	memoryPerCandidate = 128 // besides its name
)

func (u *unreadGroups) postpone(g *listedGroup) {
	group := strings.Clone(g.name) // or it would pin the master's whole reply
	for _, c := range g.candidates {
		c.name = strings.Clone(c.name)
		if unread := u.add(group, c); c.name != group && unread.size == 0 {
			unread.size = g.size
			u.sharedBytes += g.size
		}
		u.candidates++
		u.memory += memoryPerCandidate + len(c.name)
	}
}

// resolveGroups yields the keys of some groups, or postpones them. heads are those of the groups.
func (s *scan) resolveGroups(groups []listedGroup, heads [][]replica.Head, yield func(keys ...string) error) error {
	values, err := s.values(groups, heads)
	if err != nil {
		return err
	}
	// A group forgets that it has made a lock void soon after the lock's copies are deleted, so
	// it must be read right after them.
	urgent := false
	for k := range groups {
		g := &groups[k]
		g.size = values[k].Size
		if contents := s.chosenContents(heads, k, &values[k]); contents == nil || contents.Pending() {
			s.unread.postpone(g)
			urgent = urgent || slices.ContainsFunc(g.candidates, func(c candidate) bool { return len(c.locks) > 0 })
		} else if err := yield(s.keysAt(g, contents)...); err != nil {
			return err
		}
	}
	if urgent || s.unread.memory > maxUnreadMemory {
		return s.readUnread(yield)
	}
	return nil
}

// values reads each group from one master. The result is zero for a group without a value there.
func (s *scan) values(groups []listedGroup, heads [][]replica.Head) ([]replica.Value, error) {
	names, positions := make([][]string, len(heads)), make([][]int, len(heads))
	for k := range groups {
		if i, _ := s.source(heads, k); heads[i][k].Accepted != (acceptor.Ballot{}) {
			names[i], positions[i] = append(names[i], groups[k].name), append(positions[i], k)
		}
	}
	values := make([]replica.Value, len(groups))
	return values, s.each(0, len(heads), func(i int, l Lister) error {
		read, err := l.Values(names[i], replica.InlineBytes, nil)
		for _, v := range read {
			values[positions[i][v.Index]] = v
		}
		return err
	})
}

// source returns the member index of a master to read the kth group from, and whether a quorum
// shows the same ballot as that master. It spreads the groups over the masters.
func (s *scan) source(heads [][]replica.Head, k int) (master int, agreed bool) {
	for n := range heads {
		if i := (k + n) % len(heads); heads[i] != nil {
			master = i
			same := func(h *replica.Head) bool { return h.Accepted == heads[i][k].Accepted }
			if replica.CountColumn(heads, k, same) >= s.voters.Need() {
				return i, true
			}
		}
	}
	return master, false
}

// chosenContents decodes the value of the kth group. It returns nil unless the value was read and
// a quorum has accepted it.
func (s *scan) chosenContents(heads [][]replica.Head, k int, v *replica.Value) *keystore.Contents {
	i, agreed := s.source(heads, k)
	if !agreed || v.Accepted != heads[i][k].Accepted || len(v.Stored) < v.Size {
		return nil
	}
	value, _ := register.Value(&acceptor.Record{Value: v.Stored})
	return s.inspect(value, v.Age)
}

// groupsAtOnce bounds the groups that are read through the register concurrently.
const groupsAtOnce = 8

// readUnread yields the keys of the postponed groups.
func (s *scan) readUnread(yield func(keys ...string) error) error {
	unread := s.unread.all
	s.unread = unreadGroups{}
	for groups := range slices.Chunk(unread, groupsAtOnce) {
		values, err := s.readGroups(namesOf(groups)...)
		if err != nil {
			return err
		}
		for k := range groups {
			contents, err := s.withCommitted(groups[k].name, values[k])
			if err != nil {
				return err
			}
			if err := yield(s.keysAt(&groups[k], contents)...); err != nil {
				return err
			}
		}
	}
	return nil
}

// withCommitted returns a group with the writes of its intent, if that transaction has committed.
// Without a commit record it may also have finished, so the group is read again.
func (s *scan) withCommitted(group string, contents *keystore.Contents) (*keystore.Contents, error) {
	primary, reserved := contents.Primary()
	if !reserved {
		return contents, nil
	}
	decision, err := s.readGroups(primary)
	if err != nil || contents.ApplyCommitted(group, decision[0]) {
		return contents, err
	}
	again, err := s.readGroups(group)
	if err != nil {
		return nil, err
	}
	return again[0], nil
}

// readGroups reads groups through the register.
func (s *scan) readGroups(groups ...string) ([]*keystore.Contents, error) {
	contents, errs := make([]*keystore.Contents, len(groups)), make([]error, len(groups))
	var pending sync.WaitGroup
	pending.Add(len(groups))
	for i, group := range groups {
		s.Register.Do(&register.Op{
			Group: []byte(group), ReadOnly: true,
			Run: func(value []byte, age time.Duration) register.Result {
				return register.Result{Reply: s.inspect(slices.Clone(value), age)}
			},
			Done: func(r register.Result, err error) {
				contents[i], _ = r.Reply.(*keystore.Contents)
				errs[i] = err
				pending.Done()
			},
		})
	}
	pending.Wait()
	for i, err := range errs {
		if errors.Is(err, register.ErrString) || errors.Is(err, register.ErrForeign) {
			contents[i] = s.inspect(nil, 0)
		} else if err != nil {
			return nil, err
		}
		s.reads.Add(1)
	}
	return contents, nil
}
