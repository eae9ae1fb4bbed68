package keystore

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"time"

	"redlock-proxy/internal/absence"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
)

// A client that gives up on a release can lock again through another proxy, with the same token.
// Four rules keep its first release from ending the new lock:
//
//   - After an absence of this proxy, no task runs until package absence has found that the proxy
//     was not replaced, or that the client still waits.
//   - A client can also give up without closing its connection. After a replacement, a task that has
//     waited does not release a lock that another proxy has granted or extended long after it arrived.
//     An extension that has waited too does not count, nor does a late grant of a free lock to the same connection.
//   - If its connection held that lock, the same applies to a string that follows the expiry of its own, and to
//     a lock that was extended after the proxy's return while the release waited behind other input.
//   - Without an absence, a task can still be late, because it is outbid on slow masters. If its
//     client has departed, it does not release a lock that another proxy has granted or extended since.
//
// A client that gives up on an acquire often releases its token through another proxy. That release
// finds no lock, but outbids the acquire. After a failed round, the acquire of a departed client is
// therefore not granted, as under Redlock. An earlier attempt that proves to have happened still counts.

// stallEndSpread is by how much the proxies' first writes after a common stall may differ in
// time. It covers the register's pause after a lost ballot on nearby masters.
const stallEndSpread = 350 * time.Millisecond

// ErrReplaced says that a task was not run, because its [Task.Origin] is dropped.
var ErrReplaced = errors.New("another proxy has served while this one was paused or cut off; the outcome is unknown")

var (
	errHeld     = errors.New("the proxy was paused or cut off, and has not heard from the other proxies since; the outcome is unknown")
	errDeparted = errors.New("this connection closed before the acquire could be repeated; the outcome is unknown")
)

// Releaser is a reply of [Task.Run] that can tell the release of a lock from other writes.
type Releaser interface {
	// Releases reports whether the run has released the lock at a key, or one level of a reentrant
	// lock, and has stored no other data. isString is the type that the key had.
	Releases(key []byte, isString bool) bool
	// Owner returns the token or owner that such a release has compared, or nil.
	Owner(key []byte) []byte
	// Acquires reports whether the run has given the lock at a key a new owner, possibly beside others.
	Acquires(key []byte) bool
}

// checkOrigin voids a run that may act on a lock which the proxy first saw after an absence.
func (s *Store) checkOrigin(t *Task) error {
	switch {
	case !t.Origin.Held(s.now()):
		return nil
	case t.Origin.Dropped():
		return ErrReplaced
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

// checkRepeatedAcquire voids a run that has granted a lock which its client may have released already.
func (w *workspace) checkRepeatedAcquire(r *run, t *Task) error {
	if t.repeats = t.repeats || w.setback >= t.Arrived; !t.Acquires || !t.repeats {
		return nil
	}
	if _, departed := t.Origin.Departed(t.Arrived); departed && w.onlyGrants(r) {
		return errDeparted
	}
	return nil
}

// onlyGrants reports whether a run has stored a token, and has written no key that existed. An integer
// names no owner. It may be the first value of a counter, which later commands would create without its TTL.
func (w *workspace) onlyGrants(r *run) bool {
	overwrote := func(a Access) bool { return a.Written && !a.wasFree() }
	storedToken := func(a Access) bool {
		l, isString := w.keys.Lock(a.Key)
		_, isInteger := keyspace.ParseInt(l.Token)
		return a.Written && isString && !isInteger
	}
	return slices.ContainsFunc(r.Accessed, storedToken) && !slices.ContainsFunc(r.Accessed, overwrote)
}

// checkLateRelease voids a run that has released a lock which its client may have acquired after it departed.
func (w *workspace) checkLateRelease(r *run, t *Task) error {
	now := w.s.now()
	if now <= t.Arrived+absence.ShortestPatience {
		return nil
	}
	t.firstLateRun = cmp.Or(t.firstLateRun, now)
	waitingSince, departed := t.Origin.Departed(t.Arrived)
	if !departed {
		return nil
	}
	// The client's timeout also runs during an absence, so it can give up as soon as that has ended.
	earliestRelock := max(t.Arrived+absence.ShortestPatience, waitingSince)
	metAbsence := waitingSince > t.Arrived
	for i := range r.Accessed {
		at, known := w.releasesPeersLock(r, &r.Accessed[i], waitingSince)
		endedShortStall := !metAbsence && t.sharedStallUntil(at)
		if known && at > earliestRelock && !endedShortStall {
			return errStale
		}
	}
	return nil
}

// checkOvertakenRelease voids a run that has released a lock which its client may have acquired while
// the proxy was replaced.
func (w *workspace) checkOvertakenRelease(r *run, t *Task) error {
	earliestRelock, latestRelock, waited := absence.RelockPeriod(t.Origin, t.Arrived, t.Unread)
	if isUndated := t.Arrived == 0; !waited || isUndated { // a blocking pop or a flush
		return nil
	}
	for i := range r.Accessed {
		a := &r.Accessed[i]
		if latest, ok := w.releasesPeersLock(r, a, t.Arrived-t.Unread); ok {
			at, isOwnGrant := absence.TimelyRenewal(t.Origin, w.asFound(a), latest)
			if earliestRelock < at && at < latestRelock && !isOwnGrant {
				return errStale
			}
		}
		w.noteLateRenewal(r, a, t)
	}
	return nil
}

// checkBoundRelease voids a run that has released a lock which its [absence.Binding] excludes.
func (w *workspace) checkBoundRelease(r *run, t *Task) error {
	late, isLate := absence.AsLate(t.Origin, t.Arrived, t.Unread)
	for i := 0; isLate && i < len(r.Accessed); i++ {
		a := &r.Accessed[i]
		if !a.Written || !w.releases(r, a) {
			continue
		}
		binding, isBound := late.Binding(a.Key, r.comparedToken(a, t), a.IsString)
		if !isBound {
			continue
		}
		latest, known := w.releasesPeersLock(r, a, t.Arrived-t.Unread)
		if w.wasAdopted(a) {
			latest, known = binding.Renewed(w.s.now(), time.Duration(a.left)*time.Millisecond)
		}
		if at, isOwnGrant := absence.TimelyRenewal(t.Origin, w.asFound(a), latest); known && !isOwnGrant && binding.Excludes(at) {
			return errStale
		}
	}
	return nil
}

// comparedToken returns the token or owner that a release has compared at a key, or nil.
func (r *run) comparedToken(a *Access, t *Task) []byte {
	if script, isScript := r.Reply.(Releaser); isScript {
		return script.Owner(a.Key)
	}
	if t.comparesToken {
		return a.Lock.Token
	}
	return nil
}

// noteLateRenewal notes a run's grant or extension of a lock. The task has waited through an absence.
func (w *workspace) noteLateRenewal(r *run, a *Access, t *Task) {
	if !a.Written {
		return
	}
	script, isScript := r.Reply.(Releaser)
	switch at := w.s.now(); {
	case a.wasFree():
		a.lateRenewal = new(absence.LateGrant(t.Origin, w.asFound(a), at))
	case isScript && !a.IsString && script.Acquires(a.Key):
		a.lateRenewal = new(absence.LateShare(w.asFound(a), at))
	default:
		ttl, left := w.keys.Lifetime(a.Key)
		if previous, known := w.renewed(a); known && ttl != 0 && left == ttl {
			a.lateRenewal = new(absence.LateExtension(t.Origin, w.asFound(a), at, previous))
		}
	}
}

// asFound returns the lock at a key that a run has used.
func (w *workspace) asFound(a *Access) absence.Lock {
	return absence.Lock{Key: string(a.Key), PeerVersion: w.history.lastPeerWrite(a.Key).version}
}

// recordLateRenewals is called as soon as a task's writes to some keys have taken effect. The runs of one
// attempt must be recorded in their order, and before any of their replies lets a client's next command start.
func (t *Task) recordLateRenewals(stored []Access) {
	for i := range stored {
		if renewal := stored[i].lateRenewal; renewal != nil {
			renewal.Record(t.Origin, t.Arrived)
		}
	}
}

// releasesPeersLock reports whether a run has released a lock whose group another proxy has written after
// a Clock time. It returns when the lock was granted or extended, and false if that is unknown.
func (w *workspace) releasesPeersLock(r *run, a *Access, since time.Duration) (renewed time.Duration, ok bool) {
	if !a.Written || !w.releases(r, a) {
		return 0, false
	}
	// A key does not record who has set its TTL, but its group records who has written it.
	if w.history.lastPeerWrite(a.Key).at <= since {
		return 0, false
	}
	return w.renewed(a)
}

// sharedStallUntil reports whether another proxy's write at a Clock time ended the same short stall
// that has made the task late. Such a stall must not cost a release.
func (t *Task) sharedStallUntil(write time.Duration) bool {
	tooShortForAbsence := t.firstLateRun-t.Arrived <= absence.Limit+stallEndSpread
	return tooShortForAbsence && (write-t.firstLateRun).Abs() <= stallEndSpread
}

// renewed returns the Clock time at which a key's stored TTL was set, if that is known. The workspace
// cannot tell, because an earlier task of this attempt may have renewed another proxy's grant.
func (w *workspace) renewed(a *Access) (at time.Duration, ok bool) {
	ttl, left := w.history.storedLifetime(a.Key)
	if ttl == 0 { // it has no TTL, or this attempt has created it
		return 0, false
	}
	if w.wasAdopted(a) {
		return 0, false
	}
	return w.s.now() - time.Duration(ttl-left)*time.Millisecond, true
}

// wasAdopted reports whether the register has taken a lock over from Redlock, which hides its age.
func (w *workspace) wasAdopted(a *Access) bool {
	return findNote(w.notes, redlock.Grant{Key: a.Key, Token: a.Lock.Token, ID: a.Lock.ID}) != nil
}

// releases reports whether a run has ended the lock at a written key, or made it end earlier. Other
// writes must take effect however late they are, such as an increment whose reply nobody reads.
func (w *workspace) releases(r *run, a *Access) bool {
	if isCounter := a.IsString && !a.Lock.Plain; isCounter {
		return false
	}
	switch reply := r.Reply.(type) {
	case Releaser:
		return reply.Releases(a.Key, a.IsString)
	case redlock.Outcome:
		after, isString := w.keys.Lock(a.Key)
		overwritten := isString && !bytes.Equal(after.Token, a.Lock.Token)
		return a.IsString && !overwritten && w.keys.LifeOf(a.Key) < a.life
	}
	return false
}

// peerWrite is the last write to a group by another proxy. It is zero if there has been none.
type peerWrite struct {
	at      time.Duration   // see [register.View.PeerChanged]
	version absence.Version // see [register.View.PeerVersion]
}

// history is what had happened to the keys of a workspace before its tasks ran.
type history interface {
	// lastPeerWrite returns another proxy's last write to a key's group.
	lastPeerWrite(key []byte) peerWrite
	// storedLifetime returns [keyspace.Keys.Lifetime] of a key as it was loaded. It decodes the key
	// again, so that only late releases pay for it.
	storedLifetime(key []byte) (ttl, left int64)
}

func (g *group) lastPeerWrite([]byte) peerWrite {
	return peerWrite{at: g.view.PeerChanged, version: absence.Version(g.view.PeerVersion)}
}

func (g *group) storedLifetime(key []byte) (ttl, left int64) {
	stored, _ := Inspect(g.stored, g.storedAge, g.s.grace) // it has been decoded before
	return stored.Keys.Lifetime(key)
}

// snapshotHistory is the history of keys that were loaded from snapshots.
type snapshotHistory struct {
	s   *Store
	all snapshots
}

func (h snapshotHistory) lastPeerWrite(key []byte) peerWrite {
	if snap := h.all[string(keyspace.Group(key))]; snap != nil {
		return snap.peerWrite
	}
	return peerWrite{}
}

func (h snapshotHistory) storedLifetime(key []byte) (ttl, left int64) {
	if !h.all.has(key) {
		return 0, 0
	}
	group := string(keyspace.Group(key))
	return h.s.load(snapshots{group: h.all[group]}).keys.Lifetime(key)
}
