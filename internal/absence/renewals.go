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

// lateRenewal is the grant or extension of a lock by a command that has waited through an absence.
type lateRenewal struct {
	at      time.Duration
	timely  time.Duration // the lock's latest grant or extension, not counting late extensions
	grantee *standing     // the connection that has acquired the free lock late, or nil
	earlier *lateRenewal  // of the same key, or nil
}

// mayShowAs reports whether a lock's latest renewal can be this one. The masters date it when its round arrives.
func (r *lateRenewal) mayShowAs(latest time.Duration) bool {
	const slowestRound = time.Second
	return r.at-datingError <= latest && latest <= r.at+slowestRound
}

// NoteLateGrant records that a command has acquired a free lock.
func NoteLateGrant(o Origin, key []byte, at time.Duration) {
	o.note(key, lateRenewal{at: at, timely: at, grantee: o.client.standing})
}

// NoteLateShare records that a command has joined the holders of a lock. A release on its connection
// may be another holder's, so that connection is not the grantee.
func NoteLateShare(o Origin, key []byte, at time.Duration) {
	o.note(key, lateRenewal{at: at, timely: at})
}

// NoteLateExtension records that a command has extended a lock. latest is the renewal that the lock
// had shown until then.
func NoteLateExtension(o Origin, key []byte, at, latest time.Duration) {
	renewal := o.renewalShownAs(key, latest)
	renewal.at = at
	o.note(key, renewal)
}

// WithdrawLateRenewal forgets the renewal that was noted at a time, and those that have built on it.
// Its attempt has failed, possibly because another proxy has granted the lock at nearly the same time.
func WithdrawLateRenewal(o Origin, key []byte, at time.Duration) {
	for r := o.lastNoted(key); r != nil && r.at >= at; r = r.earlier {
		if r.at == at {
			o.replacement().lateRenewals.Store(lockName{o.db, string(key)}, r.earlier)
		}
	}
}

// TimelyRenewal returns when a lock was last granted or extended, not counting late extensions. latest is
// the time that the lock itself shows. isOwnGrant says that the command's connection has acquired it late.
func TimelyRenewal(o Origin, key []byte, latest time.Duration) (at time.Duration, isOwnGrant bool) {
	renewal := o.renewalShownAs(key, latest)
	return renewal.timely, renewal.grantee == o.client.standing
}

// renewalShownAs returns the record of a lock's latest renewal. Without one, that renewal was timely.
func (o Origin) renewalShownAs(key []byte, latest time.Duration) lateRenewal {
	if late := o.lastNoted(key); late != nil && late.mayShowAs(latest) {
		return *late
	}
	return lateRenewal{timely: latest}
}

func (o Origin) note(key []byte, renewal lateRenewal) {
	renewal.earlier = o.lastNoted(key)
	o.replacement().lateRenewals.Store(lockName{o.db, string(key)}, &renewal)
}

// lastNoted returns a key's latest late renewal, or nil.
func (o Origin) lastNoted(key []byte) *lateRenewal {
	noted, _ := o.replacement().lateRenewals.Load(lockName{o.db, string(key)})
	renewal, _ := noted.(*lateRenewal)
	return renewal
}
