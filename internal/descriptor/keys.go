package descriptor

import (
	"bytes"
	"crypto/sha1"
	"encoding/hex"
	"iter"
	"slices"
	"strconv"
)

// KeySpec gives the positions of a command's keys.
type KeySpec struct {
	First, Last, Step int  // as in COMMAND INFO
	Counted           bool // args[2] is the number of further keys, which follow it
}

// FirstCounted is the position of the first counted key.
const FirstCounted = 3

// LastIn returns the last position that is in the range of First and Last.
func (s KeySpec) LastIn(args [][]byte) int {
	if s.Last < 0 {
		return len(args) + s.Last
	}
	return min(s.Last, len(args)-1)
}

// CountedIn returns the counted keys, or nil if their number is invalid.
func (s KeySpec) CountedIn(args [][]byte) [][]byte {
	const maxDigits = 10
	if !s.Counted || len(args) <= FirstCounted || len(args[2]) > maxDigits {
		return nil
	}
	n, err := strconv.Atoi(string(args[2]))
	if err != nil || args[2][0] < '1' || n > len(args)-FirstCounted { // Redis accepts no "+1" or "01"
		return nil
	}
	return args[FirstCounted : FirstCounted+n]
}

// KeysIn yields the keys of a call in order, each with its access: [Reads], [Writes], both or
// neither. It accepts any number of arguments, and does not allocate.
func (d *Descriptor) KeysIn(args [][]byte) iter.Seq2[[]byte, Effect] {
	return func(yield func([]byte, Effect) bool) { d.eachKey(args, yield) }
}

func (d *Descriptor) eachKey(args [][]byte, yield func([]byte, Effect) bool) {
	access := d.AccessIn(args)
	if d.Keys.First > 0 {
		for i, last := d.Keys.First, d.Keys.LastIn(args); i <= last; i += d.Keys.Step {
			if !yield(args[i], access) {
				return
			}
			if d.Keys == fromTo {
				access = Writes
			}
		}
		access = Reads // counted keys after a destination are its sources
	}
	for _, key := range d.Keys.CountedIn(args) {
		if !yield(key, access) {
			return
		}
	}
}

// AccessIn returns a call's access to its first key.
func (d *Descriptor) AccessIn(args [][]byte) Effect {
	isGet := func(option []byte) bool { return len(option) == 3 && bytes.EqualFold(option, []byte("get")) }
	if d.Name == "set" && len(args) > 3 && slices.ContainsFunc(args[3:], isGet) {
		return Reads | Writes
	}
	return d.Effects & (Reads | Writes)
}

// FirstKey returns the first key of a call, if it has one.
func FirstKey(args [][]byte) (key []byte, ok bool) {
	for key := range For(args).KeysIn(args) {
		return key, true
	}
	return nil, false
}

// MaxKeys is how many lock keys a command may use at once. Each is an operation on every master.
const MaxKeys = 1024

// SHALength is the length of a result of [SHA].
const SHALength = 2 * sha1.Size

// SHA returns the digest by which EVALSHA names a script.
func SHA(script []byte) string {
	sum := sha1.Sum(script)
	return hex.EncodeToString(sum[:])
}
