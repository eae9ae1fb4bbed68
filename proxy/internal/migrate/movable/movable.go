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
	"hash/maphash"
	"strings"

	"redlock-proxy/internal/dial"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/membership"
)

// MaxBytes is the size of the largest key that a script reads or moves in one piece.
const MaxBytes = 1 << 20

//go:embed inspect.lua
var inspectFunctions string

// Functions is the beginning of a Lua script. It defines the functions that inspect KEYS[1].
var Functions = fmt.Sprintf("local maxBytes = %d\n", MaxBytes) + inspectFunctions

const (
	// A group holds 1 MiB, including its receipts. One that moves to the masters must also have
	// room to grow.
	maxArriving = 512 << 10
	maxItems    = 8000 // of an arriving key; they are the arguments of one script call
	keyOverhead = 300  // bytes of a key and its receipt, without the name and the value

	// A key without a hash tag shares its group with the keys that have its name as their tag. A group
	// has at most one such key, so leaving a small one out of the sum costs little accuracy, and an
	// ordinary lock then takes no memory in a [Survey].
	negligible = 4 << 10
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
}

// Survey adds up the sizes of groups. It keeps no names. The zero value is ready to use.
type Survey struct {
	Total          int64 // bytes of all keys
	Groups         int64 // a negligible key counts as a group of its own
	GroupNameBytes int64

	seed    maphash.Seed
	sizes   map[uint64]int64 // by the hash of a group
	counted map[uint64]bool  // the hashes of the keys in sizes, because SCAN may repeat a key
}

// Measure measures keys on the data backend. The caller must have selected db. In a group that is too
// large, the keys beyond the limit get a reason.
func (s *Survey) Measure(do RoundTrip, db int, names []string) ([]Key, error) {
	replies, err := AskBackend(do, names)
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
	size := s.addToGroup(db, name, counts[0].Int()+int64(keyOverhead+2*len(name)))
	if size > maxArriving || counts[1].Int() > maxItems {
		key.Reason = "is too large, alone or with the other keys of its hash tag"
	}
	return key, nil
}

// addToGroup counts a key, and returns the size of its group so far.
func (s *Survey) addToGroup(db int, name string, size int64) int64 {
	group := string(keyspace.Group([]byte(name)))
	if group == name && size <= negligible {
		s.Total += size
		s.countGroup(group)
		return size
	}
	if s.sizes == nil {
		s.seed = maphash.MakeSeed()
		s.sizes = map[uint64]int64{}
		s.counted = map[uint64]bool{}
	}
	groupID, keyID := s.hash(db, group), s.hash(db, name)
	if s.sizes[groupID] == 0 {
		s.countGroup(group)
	}
	if !s.counted[keyID] {
		s.counted[keyID] = true
		s.Total += size
		s.sizes[groupID] += size
	}
	return s.sizes[groupID]
}

func (s *Survey) countGroup(name string) {
	s.Groups++
	s.GroupNameBytes += int64(len(name))
}

func (s *Survey) hash(db int, name string) uint64 {
	return maphash.String(s.seed, name) + uint64(db)
}
