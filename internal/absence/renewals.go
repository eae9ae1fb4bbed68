package absence

import "time"

// A holder's extension can wait through an absence together with its release. A lock records only
// its latest renewal, so that extension would make it look newly granted, and would hide a real grant.

// lockName identifies a key among all databases.
type lockName struct {
	db  int
	key string
}

// lateRenewal is the renewal of a lock by a command that has waited through an absence.
type lateRenewal struct {
	at       time.Duration
	previous time.Duration // the latest grant or renewal by any other command
}

// mayShowAs reports whether a lock's latest renewal can be this one. The masters date it when its round arrives.
func (r lateRenewal) mayShowAs(latest time.Duration) bool {
	const slowestRound = time.Second
	return r.at-datingError <= latest && latest <= r.at+slowestRound
}

// NoteLateRenewal records that a command has renewed a lock at a Clock time. previous is the lock's
// [TimelyRenewal] before that. [RelockPeriod] must apply to the command, as in the other functions here.
func NoteLateRenewal(o Origin, key []byte, at, previous time.Duration) {
	o.replacement().lateRenewals.Store(lockName{o.db, string(key)}, lateRenewal{at, previous})
}

// ForgetLateRenewal records that a key has a new lock, which its next [TimelyRenewal] must show.
func ForgetLateRenewal(o Origin, key []byte) {
	o.replacement().lateRenewals.Delete(lockName{o.db, string(key)})
}

// TimelyRenewal returns when a lock was last granted or extended, not counting late renewals. latest
// is the time that the lock itself shows.
func TimelyRenewal(o Origin, key []byte, latest time.Duration) time.Duration {
	noted, _ := o.replacement().lateRenewals.Load(lockName{o.db, string(key)})
	if late, ok := noted.(lateRenewal); ok && late.mayShowAs(latest) {
		return late.previous
	}
	return latest
}
