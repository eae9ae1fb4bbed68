package status

import "redlock-proxy/internal/stage"

// upgradeState returns the INFO field "upgrade" and the line for REDLOCK STATUS.
func upgradeState(locks Locks) (field, line string) {
	const inProgress = "The upgrade to record format 4 is in progress."
	switch at, known := locks.Stage(); {
	case !known:
		return "unknown", ""
	case at == stage.Unified:
		return "done", ""
	case at == stage.Converting:
		return "running", inProgress
	}
	return "running", inProgress + " Counters, collections (such as hash locks), overwrites and consensus keys wait on every proxy, for 10s with the default --op-timeout."
}
