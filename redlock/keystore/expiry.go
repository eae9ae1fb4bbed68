package keystore

import (
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
)

// A key is absent to tasks once its TTL has ended. Its holder may count the TTL from the reply,
// so the register keeps the key for a grace. A task that has found such a key absent must not
// write any key before the grace ends: "if no writer exists, add a reader" would admit a reader
// beside the writer.

// inGrace voids a run that came too early. It is the whole milliseconds to wait.
type inGrace int64

func (inGrace) Error() string { return "a key is about to expire" }

// maxWaits bounds the waits of a task whose keys expire one after the other. It then finds them
// as if their TTLs had not ended.
const maxWaits = 3

// runHidingExpired calls the task's Run without the keys that are in their grace.
func (w *workspace) runHidingExpired(r *run, t *Task) error {
	if r.hides = !t.seesGrace && t.waits < maxWaits; r.hides {
		for i := range r.Accessed { // by settle; later ones are hidden on first use
			r.Accessed[i].Hidden = w.keys.Hide(r.Accessed[i].Key)
		}
	}
	err := w.call(r, t)
	if r.hides = false; err != nil {
		return err
	}
	if ms := w.keys.Unhide(); ms > 0 && w.keys.Changed() && !w.s.r.Off.Grace {
		return inGrace(ms)
	}
	// A TTL counts from the start of the millisecond in which it was set, so with 0 left it may not
	// have ended. An odd one may also have lost its margin in transit: see [keyspace.Keys.PadNew].
	// A client that has slept for the TTL must not find the key either.
	wait := int64(-1)
	for i := range r.Accessed {
		if a := &r.Accessed[i]; a.Hidden && (a.left == 0 || !w.s.r.Off.Margin) {
			wait = max(wait, a.left+(a.ttl%2)*w.s.margin(a.ttl))
		}
	}
	if wait >= 0 {
		return inGrace(wait)
	}
	return nil
}

// awaitGrace starts a task over once the grace has ended.
func (s *Store) awaitGrace(t *Task, ms inGrace) {
	t.waits++
	s.r.Clock.AfterFunc(time.Duration(ms+1)*time.Millisecond, func() { s.route(t) })
}

// adoptedTTL is the least TTL that an adopted lock is stored with. The grace grows with the TTL,
// and a grace below the padding of a string would bring an expired lock back.
const adoptedTTL = 60_000

// adopted completes a lock whose longest copy has life milliseconds left. The lock stays in the
// register for at least that long, and does not expire before its copies would have.
func (s *Store) adopted(l keyspace.Lock, life int64) keyspace.Lock {
	l.TTL = max(life, adoptedTTL)
	l.Left = life - min(s.q.Grace(l.TTL), redlock.Padding)
	return l
}
