package absence

import "time"

// An acquire or an extension can wait through an absence together with its release. A lock records only its
// latest renewal, so that command would make the lock look like a successor's, and would hide a real grant.

// lockName identifies a key among all databases.
type lockName struct {
	db  int
	key string
}

// lateRenewal is the grant or extension of a lock by a command that has waited through an absence.
type lateRenewal struct {
	at      time.Duration
	timely  time.Duration // the lock's latest grant or extension, not counting late extensions
	grantee *standing     // the connection that has acquired the lock late, or nil
}

// mayShowAs reports whether a lock's latest renewal can be this one. The masters date it when its round arrives.
func (r lateRenewal) mayShowAs(latest time.Duration) bool {
	const slowestRound = time.Second
	return r.at-datingError <= latest && latest <= r.at+slowestRound
}

// NoteLateGrant records that a command has acquired a lock, or a share of one, at a Clock time.
// [RelockPeriod] must apply to the command, as in the other functions here.
func NoteLateGrant(o Origin, key []byte, at time.Duration) {
	o.replacement().lateRenewals.Store(lockName{o.db, string(key)}, lateRenewal{at, at, o.client.standing})
}

// NoteLateExtension records that a command has extended a lock at a Clock time. latest is the renewal
// that the lock had shown until then.
func NoteLateExtension(o Origin, key []byte, at, latest time.Duration) {
	renewal := o.renewalShownAs(key, latest)
	renewal.at = at
	o.replacement().lateRenewals.Store(lockName{o.db, string(key)}, renewal)
}

// TimelyRenewal returns when a lock was last granted or extended, not counting late extensions. latest is
// the time that the lock itself shows. isOwnGrant says that the command's connection has acquired it late.
func TimelyRenewal(o Origin, key []byte, latest time.Duration) (at time.Duration, isOwnGrant bool) {
	renewal := o.renewalShownAs(key, latest)
	return renewal.timely, renewal.grantee == o.client.standing
}

// renewalShownAs returns the record of a lock's latest renewal. Without one, that renewal was timely.
func (o Origin) renewalShownAs(key []byte, latest time.Duration) lateRenewal {
	noted, _ := o.replacement().lateRenewals.Load(lockName{o.db, string(key)})
	if late, ok := noted.(lateRenewal); ok && late.mayShowAs(latest) {
		return late
	}
	return lateRenewal{timely: latest}
}
