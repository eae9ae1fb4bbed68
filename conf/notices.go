package conf

import "slices"

// Notice describes a setting that leaves locks unprotected. Unlike a warning, it
// stays in the status headline for as long as the proxy runs.
type Notice struct {
	Problem, Action string // complete sentences
}

// Notices returns the notices for this configuration.
func (c *Config) Notices() []Notice {
	if len(c.Masters) > 0 {
		return c.notices
	}
	return append(slices.Clip(c.notices), Notice{
		Problem: "Locks are in this process's memory only: a restart loses them, and a second proxy would grant the same locks.",
		Action:  "For production, set --masters or REDLOCK_MASTERS to 3 or 5 independent Redis servers.",
	})
}
