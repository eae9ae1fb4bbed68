package locktrace

import (
	"bytes"
	"cmp"
	"strconv"
	"time"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
)

// trace is what one run has done with one key.
type trace struct {
	key []byte

	owner, missing []byte // an owner that a read found; one that it did not find
	added, removed []byte // an owner
	score          float64

	checked bool // a read could show that the key is free
	stored  bool // it was set as a string
	expires bool // it got a TTL
	deleted bool
	existed bool // before it was deleted
	written bool // in any way, except by removing expired members

	probed  bool // the owner was found without reading its value, which a counter's script would need
	lowered bool // that owner's count was lowered by one
	counter bool // another number in it was incremented or decremented
	grown   bool // a value or an element may have been stored in it
}

// failed reports whether the key was checked and left alone.
func (k *trace) failed() bool { return (k.checked || k.missing != nil) && !k.written }

func (t *tracer) find(key []byte) *trace {
	for i := range t.traces {
		if bytes.Equal(t.traces[i].key, key) {
			return &t.traces[i]
		}
	}
	return nil
}

// traceOf returns the trace of a key, or nil if there are too many. It copies the key, whose
// memory belongs to the script.
func (t *tracer) traceOf(key []byte) *trace {
	if k := t.find(key); k != nil || len(t.traces) == maxKeys {
		return k
	}
	t.names = append(t.names, key...)
	t.traces = append(t.traces, trace{key: t.names[len(t.names)-len(key):]})
	return &t.traces[len(t.traces)-1]
}

// Observe adds a command to the traces of its keys.
func (t *tracer) Observe(args, keys [][]byte, writes bool, r keyspace.Reply) {
	if r.Kind == keyspace.Error {
		return
	}
	d := descriptor.Named(args[0])
	for _, key := range keys {
		switch k := t.traceOf(key); {
		case k == nil:
			return
		case writes:
			t.wrote(k, d, args, &r)
		default:
			t.read(k, d, args, &r)
		}
	}
}

// isPositive reports whether a reply is neither nil nor 0.
func isPositive(r *keyspace.Reply) bool {
	return r.Kind != keyspace.Null && (r.Kind != keyspace.Int || r.Int > 0)
}

// hasOwners reports whether locks keep their owners in the command's type of collection.
func hasOwners(d *descriptor.Descriptor) bool { return d.In("hash") || d.In("sortedset") }

func (t *tracer) read(k *trace, d *descriptor.Descriptor, args [][]byte, r *keyspace.Reply) {
	isCount := r.Kind == keyspace.Bulk && isNumber(r.Text)
	switch {
	case d.Name == "exists":
		k.checked = true
	case d.Name == "get":
		k.owner = t.asOwner(r.Text)
		k.checked = k.checked || !isCount && k.owner == nil
	case d.Does(descriptor.Finds) && hasOwners(d):
		switch owner := t.asOwner(args[2]); {
		case owner == nil:
			k.checked = k.checked || d.Does(descriptor.Fetches) && !isCount
		case !isPositive(r):
			k.missing = owner
		default:
			if ttl, _ := t.keys.Lifetime(k.key); ttl > 0 { // a fair lock's queue has no TTL
				k.owner, k.probed = owner, d.Name == "hexists"
			}
		}
	}
}

func (t *tracer) wrote(k *trace, d *descriptor.Descriptor, args [][]byte, r *keyspace.Reply) {
	done := isPositive(r)
	k.noteAddition(d, args)
	switch {
	case d.Does(descriptor.Stores):
		done = done || d.Does(descriptor.Reads) // the reply is the old value
		k.stored, k.checked = k.stored || done, k.checked || !done
	case d.Does(descriptor.Expires):
		k.expires = k.expires || done
	case d.Does(descriptor.Deletes) && !d.Does(descriptor.Compares):
		k.deleted = true
		k.existed = done
		done = true
	case d.Does(descriptor.Deletes):
		t.comparedAndDeleted(k, args, done)
	case d.Name == "hset", d.Name == "hincrby":
		t.counted(k, args, r)
		done = true
	case d.Name == "zadd":
		t.scored(k, args)
		done = true
	case d.Does(descriptor.Removes) && hasOwners(d):
		if owner := t.asOwner(args[2]); done && owner != nil {
			k.removed = owner
		}
	case d.Name == "zremrangebyscore":
		done = false
	}
	k.written = k.written || done
}

func (t *tracer) comparedAndDeleted(k *trace, args [][]byte, done bool) {
	switch owner := t.asOwner(args[len(args)-1]); {
	case len(args) == 2:
		k.deleted, k.existed = true, done
	case done:
		k.owner = owner
		k.deleted = true
		k.existed = true
	default:
		k.missing = owner
	}
}

// counted follows HSET and HINCRBY. For both, the reply 1 to the argument 1 means a new field.
func (t *tracer) counted(k *trace, args [][]byte, r *keyspace.Reply) {
	switch owner := t.asOwner(args[2]); {
	case owner == nil || len(args) != 4:
	case string(args[3]) == "1" && r.Int == 1 && k.checked:
		k.added = owner
	case string(args[3]) == "1" && r.Int > 1 && k.checked:
		k.owner = owner
	case string(args[3]) == "-1" && r.Int == 0:
		k.removed = owner
	}
}

// scored follows ZADD.
func (t *tracer) scored(k *trace, args [][]byte) {
	if len(args) != 4 {
		return
	}
	switch {
	case k.missing != nil && bytes.Equal(args[3], k.missing):
		k.added = k.missing
	case k.owner == nil || !bytes.Equal(args[3], k.owner):
		return
	}
	k.score, _ = strconv.ParseFloat(string(args[2]), 64) // ZADD has accepted it
}

// useOf returns what a run did to a lock. changed is false if its writes are not stored.
func (t *tracer) useOf(k *trace, changed bool) Use {
	use := Use{Key: k.key, Owner: k.owner}
	switch {
	case k.deletedWhileAbsent():
		use.Action, use.Owner = Deleted, nil
	case !changed:
	case k.stored:
		l, _ := t.keys.Lock(k.key)
		if use.Owner, use.TTL = t.asOwner(l.Token), cmp.Or(l.Left, redlock.Forever); use.Owner != nil {
			use.Action = acquiredUnless(bytes.Equal(use.Owner, k.owner))
		}
	case k.owner != nil && (k.removed != nil || k.deleted):
		use.Action = Released
	case k.removed != nil:
		use.Action, use.Owner = Removed, k.removed
	case k.expires && (k.added != nil || k.owner != nil):
		if k.added != nil {
			use.Owner = k.added
		}
		if use.TTL = t.ttlOf(k); use.TTL > 0 {
			use.Action = acquiredUnless(k.added == nil)
		}
	case k.deleted:
		use.Action, use.Exists = Deleted, true
	}
	return use
}

// deletedWhileAbsent reports whether the run deleted a key that did not exist, and gave it neither
// a string nor an owner.
func (k *trace) deletedWhileAbsent() bool {
	if !k.deleted || k.existed {
		return false
	}
	return !k.stored && k.added == nil
}

func acquiredUnless(held bool) Action {
	if held {
		return Extended
	}
	return Acquired
}

// ttlOf returns the milliseconds that the owner has left. In a sorted set, its score says when
// that time ends, as Unix time in seconds or milliseconds.
func (t *tracer) ttlOf(k *trace) int64 {
	const maxSeconds = 1e11 // the year 5138; as milliseconds, 1973
	_, left := t.keys.Lifetime(k.key)
	if k.score == 0 {
		return left
	}
	end := k.score
	if end < maxSeconds {
		end *= 1000
	}
	return int64(min(end-float64(time.Now().UnixMilli()), float64(left)))
}
