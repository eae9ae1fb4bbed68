package status

import (
	"redlock-proxy/redlock/health"
)

// outlook is the advice of RecoveryWait, unless locking has already stopped.
func (j *Journal) outlook(v health.Verdict) string {
	if _, advice := j.cfg.Locks.RecoveryWait(); advice != "" && v.Severity() < health.Outage {
		return advice
	}
	return ""
}
