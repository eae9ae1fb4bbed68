package masters

import (
	"redlock-proxy/internal/timing"
	"time"
)

// This file chooses the op timeouts of a schedule's proxies.

// simTimeouts are the values of --op-timeout. Proxies take them in turn, and 0 is the default.
type simTimeouts []time.Duration

var defaultTimeouts = simTimeouts{0}

func (t simTimeouts) of(slot int) time.Duration {
	if len(t) == 0 {
		return simTimeout
	}
	return t[slot%len(t)]
}

// times returns the intervals of the proxy with the longest timeout.
func (c *simConfig) times() (longest timing.Intervals) {
	for slot := range max(c.proxies, 1) {
		if t := timing.For(c.timeouts.of(slot)); t.Timeout() > longest.Timeout() {
			longest = t
		}
	}
	return longest
}

func (s *sim) timeout() time.Duration { return s.cfg.times().Timeout() }

// tokenRest is how long a client waits before it uses a token through another proxy.
func (s *sim) tokenRest() time.Duration { return 2*s.timeout() + time.Millisecond }
