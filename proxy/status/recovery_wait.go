package status

import "time"

// recoveryWait returns how long locking would stop if the masters restarted now, with advice.
// The method is optional, because [Locks] is a released interface.
func recoveryWait(locks Locks) (wait time.Duration, advice string) {
	if l, ok := locks.(interface {
		RecoveryWait() (time.Duration, string)
	}); ok {
		return l.RecoveryWait()
	}
	return 0, ""
}

// outlook is the advice of recoveryWait, unless locking has already stopped.
func (j *Journal) outlook() string {
	if _, advice := recoveryWait(j.cfg.Locks); advice != "" && j.cfg.Locks.Health().Ready {
		return advice
	}
	return ""
}
