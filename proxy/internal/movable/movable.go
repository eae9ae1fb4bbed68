// Package movable decides whether keys can be carried to the masters, and names the remedy if they
// cannot. advise, the dry run and REDLOCK MOVE all ask it, so that they agree.
//
//	var survey movable.Survey
//	keys, err := survey.Measure(conn.Do, db, names) // for each batch
//
// Measuring runs a script that only reads. No value leaves the server. [Usage] does the same job for
// the commands that clients send.
package movable

import (
	_ "embed"
	"fmt"
	"strings"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/redlock/dial"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/resp/keyspace"
)

// Functions is the beginning of a Lua script. It defines the functions that inspect KEYS[1].
//
//go:embed inspect.lua
var Functions string

const (
	// A group holds 1 MiB, including its receipts. One that moves to the masters must also have
	// room to grow.
	maxArriving = 512 << 10
	maxLeaving  = 900 << 10
	maxItems    = 8000 // of an arriving key; they are the arguments of one script call
	keyOverhead = 300  // bytes of a key and its receipt, without the name and the value
)

// OutsideDatabases is the reason for a key in a database that the masters do not have.
const OutsideDatabases = "is outside the masters' databases"

// LeaveTogether says how to leave a key on the backend. Leaving it alone would break its scripts.
const LeaveTogether = "take it and every key that shares a script, a transaction or a hash tag with it out of --lock-keys, or add them all to --data-keys"

// Key is a measured key.
type Key struct {
	DB   int
	Name string

	// Reason completes a sentence that begins with the key, such as "is a stream". It is empty if
	// the key can be carried to the masters.
	Reason string
	// CanLeave is true if the key can be carried from the masters to the backend.
	CanLeave bool
}

// Survey adds up the sizes of groups. The zero value is ready to use.
type Survey struct {
	Total int64 // bytes of all keys

	groups map[group]int64
}

type group struct {
	db   int
	name string
}

// Groups yields the name of each measured group.
func (s *Survey) Groups(yield func(name string) bool) {
	for g := range s.groups {
		if !yield(g.name) {
			return
		}
	}
}

// Measure measures keys on the data backend, in one pipeline. The caller must have selected db, and
// must pass each key once. In a group that is too large, the keys beyond the limit get a reason.
func (s *Survey) Measure(do func(...[]string) ([]dial.Reply, error), db int, names []string) ([]Key, error) {
	if len(names) == 0 {
		return nil, nil
	}
	script := Functions + "return measure('backend')"
	sha, commands := descriptor.SHA([]byte(script)), [][]string{{"EVAL", script, "1", names[0]}}
	for _, name := range names[1:] {
		commands = append(commands, []string{"EVALSHA", sha, "1", name})
	}
	replies, err := do(commands...)
	if err != nil {
		return nil, err
	}
	keys := make([]Key, len(names))
	for i, name := range names {
		if keys[i], err = s.Add(db, name, replies[i]); err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// Add judges a key by the reply of the Lua function measure.
func (s *Survey) Add(db int, name string, reply dial.Reply) (Key, error) {
	key, counts := Key{DB: db, Name: name}, reply.Elements()
	switch reason, stuck := strings.CutPrefix(reply.Text, "STUCK "); {
	case db >= membership.MaxDatabases:
		key.Reason = OutsideDatabases
		return key, nil
	case reply.IsError() && stuck:
		key.Reason = reason
		return key, nil
	case len(counts) != 2:
		return key, fmt.Errorf("the server refuses the script that measures keys (%s)", dial.ErrorCode(reply.Text))
	}
	if s.groups == nil {
		s.groups = map[group]int64{}
	}
	g, size := group{db, string(keyspace.Group([]byte(name)))}, counts[0].Int()+int64(keyOverhead+2*len(name))
	s.Total += size
	s.groups[g] += size
	key.CanLeave = s.groups[g] <= maxLeaving
	if s.groups[g] > maxArriving || counts[1].Int() > maxItems {
		key.Reason = "is too large, alone or with the other keys of its hash tag"
	}
	return key, nil
}
