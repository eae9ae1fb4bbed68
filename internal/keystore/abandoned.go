package keystore

import (
	"bytes"
	"errors"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/resp/keyspace"
)

// A client that gives up on a release can lock again through another proxy, with the same token.
// Two rules keep its first release from ending the new lock:
//
//   - After an absence of this proxy, no task runs until package absence has found that the proxy
//     was not replaced.
//   - Without an absence, a task can still be late, because it is outbid on slow masters. If its
//     client has departed, it does not release a lock that another proxy has granted or extended since.

// shortestPatience is how long a client is assumed to wait for a reply. Within that time, a stall
// only delays the release of a client that does not read replies.
const shortestPatience = 900 * time.Millisecond

var (
	errHeld     = errors.New("the proxy was paused or cut off, and has not heard from the other proxies since; the outcome is unknown")
	errReplaced = errors.New("another proxy has served while this one was paused or cut off; the outcome is unknown")
)

// Releaser is a reply of [Task.Run] that can tell the release of a lock from other writes.
type Releaser interface {
	// Releases reports whether the run has released the lock at a key, or one level of a reentrant lock.
	Releases(key []byte) bool
}

// checkOrigin voids a run that may act on a lock which the proxy first saw after an absence.
func (s *Store) checkOrigin(t *Task) error {
	switch {
	case !t.Origin.Held(s.now()):
		return nil
	case t.Origin.Dropped():
		return errReplaced
	}
	return errHeld
}

// awaitPresence starts a held task over, so that it reads its keys again.
func (s *Store) awaitPresence(t *Task) {
	left := t.began + s.patience(t) - s.now()
	if left <= 0 {
		t.Done(Result{}, errHeld)
		return
	}
	t.Origin.Await(left, func() { s.route(t) })
}

// checkDeparted voids a run that has released a lock which its client may have acquired after it departed.
func (w *workspace) checkDeparted(r *run, t *Task) error {
	gaveUp := t.Arrived + shortestPatience
	if w.s.now() <= gaveUp || !t.Origin.Departed() {
		return nil
	}
	for i := range r.Accessed {
		if a := &r.Accessed[i]; a.Written && w.renewedByPeerAfter(a, gaveUp) && w.releases(r, a) {
			return errStale
		}
	}
	return nil
}

// renewedByPeerAfter reports whether another proxy may have set a key's TTL after a Clock time.
func (w *workspace) renewedByPeerAfter(a *Access, at time.Duration) bool {
	age := time.Duration(a.ttl-a.left) * time.Millisecond
	if age <= 0 { // it has no TTL, or an earlier task of this attempt has set it
		return false
	}
	if findNote(w.notes, redlock.Grant{Key: a.Key, Token: a.Lock.Token, ID: a.Lock.ID}) != nil { // an adoption hides the age
		return false
	}
	return w.byPeer(a.Key) && w.s.now()-age > at
}

// releases reports whether a run has ended the lock at a written key, or made it end earlier. Other
// writes must take effect however late they are, such as an increment whose reply nobody reads.
func (w *workspace) releases(r *run, a *Access) bool {
	if isCounter := a.IsString && !a.Lock.Plain; isCounter {
		return false
	}
	switch reply := r.Reply.(type) {
	case Releaser:
		return reply.Releases(a.Key)
	case redlock.Outcome:
		after, isString := w.keys.Lock(a.Key)
		overwritten := isString && !bytes.Equal(after.Token, a.Lock.Token)
		return !overwritten && w.keys.LifeOf(a.Key) < a.life
	}
	return false
}

func (g *group) changedByPeer([]byte) bool { return g.view.ChangedByPeer }

func (all snapshots) changedByPeer(key []byte) bool {
	snap := all[string(keyspace.Group(key))]
	return snap != nil && snap.byPeer
}
