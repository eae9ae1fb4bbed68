package masters

import (
	"fmt"
	"time"
)

// RecoveryWait returns how long locking would stop if the masters restarted now, and advice
// for the operator. Both are zero if a quorum of the masters is durable, or they are embedded.
func (c *Cluster) RecoveryWait() (wait time.Duration, advice string) {
	databases := c.inUse()
	root := databases[0]
	if _, need := root.quorum.Size(); root.reconciler == nil || root.reconciler.durableMembers() >= need {
		return 0, ""
	}
	var expiry time.Duration
	for _, d := range databases {
		if d != nil {
			expiry = max(expiry, time.Duration(d.reconciler.horizonKnown())*time.Millisecond)
		}
	}
	return outlook(expiry, c.cfg.MaxRecoveryWait)
}

// outlook returns the length of a delayed restart, and a description, given the time until
// the last lock expires and --max-recovery-wait.
func outlook(expiry, limit time.Duration) (time.Duration, string) {
	const (
		outage = "If a majority of the masters restarted now, locking would stop for %v"
		remedy = "Masters with appendonly yes and appendfsync always avoid this"
	)
	wait := max(expiry, horizonSettles)
	if capped := max(limit, horizonSettles); limit > 0 && capped < wait {
		return capped, fmt.Sprintf(outage+" (--max-recovery-wait), and a lost lock could then get a second holder. "+remedy+".", capped.Round(time.Second))
	}
	return wait, fmt.Sprintf(outage+". "+remedy+"; --max-recovery-wait limits it.", wait.Round(time.Second))
}

// durableMembers counts the members that persisted every write when they were last connected.
func (s *reconciler) durableMembers() (n int) {
	for _, u := range s.ups {
		if state := u.snapshot(); state.member && state.durable {
			n++
		}
	}
	return n
}
