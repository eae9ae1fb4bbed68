package absence

import "time"

// An acquire or an extension can wait through an absence together with its release. A lock records only its
// latest renewal, so that command would make the lock look like a successor's, and would hide a real grant.
// [RelockPeriod] must apply to the command of each function in this file. All times are Clock times.

// lockName identifies a key among all databases.
type lockName struct {
	db  int
	key string
}

// Version identifies a write in the register by its ballot.
type Version struct {
	Time  int64
	Proxy uint64
}

// Lock is a lock as a command has found it.
type Lock struct {
	Key         string
	PeerVersion Version // of the last write to its group by another proxy
}

// LateRenewal is the grant or extension of a lock by a command that has waited through an absence.
type LateRenewal struct {
	lock    Lock
	at      time.Duration
	timely  time.Duration // the lock's latest grant or extension, not counting late extensions
	grantee *standing     // the connection that has acquired the free lock late, or nil
}

// mayShowAs reports whether a lock's latest renewal can be this one. The masters date it when its round arrives.
func (r LateRenewal) mayShowAs(lock Lock, latest time.Duration) bool {
	const slowestRound = time.Second
	peerMayHaveGranted := lock.PeerVersion != r.lock.PeerVersion
	return !peerMayHaveGranted && r.at-datingError <= latest && latest <= r.at+slowestRound
}

// LateGrant describes a command that acquires a free lock.
func LateGrant(o Origin, lock Lock, at time.Duration) LateRenewal {
	return LateRenewal{lock: lock, at: at, timely: at, grantee: o.client.standing}
}

// LateShare describes a command that joins the holders of a lock. A release on its connection
// may be another holder's, so that connection is not the grantee.
func LateShare(lock Lock, at time.Duration) LateRenewal {
	return LateRenewal{lock: lock, at: at, timely: at}
}

// LateExtension describes a command that extends a lock. latest is the renewal that the lock
// has shown until then.
func LateExtension(o Origin, lock Lock, at, latest time.Duration) LateRenewal {
	renewal := o.renewalShownAs(lock, latest)
	renewal.at = at
	return renewal
}

// Record remembers a renewal that the masters have stored. The record of a rejected attempt would hide
// the grant of another proxy that has caused the rejection. arrived is the command's [Client.ReadAt].
func (r LateRenewal) Record(o Origin, arrived time.Duration) {
	latest, name := o.replacement(), lockName{o.db, r.lock.Key}
	// A saturated connection can count as late indefinitely, so the records of its new locks would accumulate.
	// They are not needed: a release that is read after the inquiry spares only older locks.
	if followsInquiry := min(arrived, r.timely) >= latest.found; followsInquiry {
		latest.lateRenewals.Delete(name)
		return
	}
	latest.lateRenewals.Store(name, r)
}

// TimelyRenewal returns when a lock was last granted or extended, not counting late extensions. latest is
// the time that the lock itself shows. isOwnGrant says that the command's connection has acquired it late.
func TimelyRenewal(o Origin, lock Lock, latest time.Duration) (at time.Duration, isOwnGrant bool) {
	renewal := o.renewalShownAs(lock, latest)
	return renewal.timely, renewal.grantee == o.client.standing
}

// renewalShownAs returns the record of a lock's latest renewal. Without one, that renewal was timely.
func (o Origin) renewalShownAs(lock Lock, latest time.Duration) LateRenewal {
	recorded, _ := o.replacement().lateRenewals.Load(lockName{o.db, lock.Key})
	if late, ok := recorded.(LateRenewal); ok && late.mayShowAs(lock, latest) {
		return late
	}
	return LateRenewal{lock: lock, timely: latest}
}
