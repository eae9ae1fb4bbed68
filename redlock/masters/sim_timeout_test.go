package masters

import (
	"redlock-proxy/internal/timing"
	"time"
)

// This file chooses the op timeouts of a schedule's proxies, and derives its durations from them.

const (
	// shortTimeout is below most delays and faults, so it reaches the failure paths most often.
	shortTimeout = 50 * time.Millisecond
	// quickSettle replaces horizonSettles in scenes that time an outage. Their proxies reconnect within it.
	quickSettle = 500 * time.Millisecond
	// legacyTimeout is the default up to 0.4.0.
	legacyTimeout = 200 * time.Millisecond
)

// simTimeouts are the values of --op-timeout. Proxies take them in turn. Zero, or an empty list,
// selects the default.
type simTimeouts []time.Duration

var (
	defaultTimeouts = simTimeouts{0}
	shortTimeouts   = simTimeouts{shortTimeout}
)

// timeoutsOf divides random schedules among the timeouts. Other choices use smaller moduli.
func timeoutsOf(seed uint64) simTimeouts {
	switch seed % 11 {
	case 2, 6, 9:
		return shortTimeouts
	case 4:
		return simTimeouts{legacyTimeout, 0}
	case 8:
		return simTimeouts{timing.DefaultTimeout, legacyTimeout, 0}
	}
	return defaultTimeouts
}

// timeoutOf returns a proxy's --op-timeout.
func (c *simConfig) timeoutOf(slot int) (timeout time.Duration) {
	if len(c.timeouts) > 0 {
		timeout = c.timeouts[slot%len(c.timeouts)]
	}
	if timeout == 0 && c.legacy && slot == 0 {
		return legacyTimeout
	}
	return timeout
}

// times returns the intervals of the proxy whose commands may take longest.
func (c *simConfig) times() (longest timing.Intervals) {
	for slot := range max(c.proxies, 1) {
		if t := timing.For(c.timeoutOf(slot)); t.Command() > longest.Command() {
			longest = t
		}
	}
	return longest
}

func (s *sim) timeout() time.Duration { return s.cfg.times().Timeout() }

func (s *sim) timeoutMs() int { return int(s.timeout().Milliseconds()) }

// lateMs is a delay that misses a round's deadline, but neither the resend of a release nor
// the timeout of the connection.
func (s *sim) lateMs() int { return int((s.timeout() + s.cfg.times().Aftermath()).Milliseconds()) / 2 }

// lasts extends a scene to at least so many milliseconds.
func (s *sim) lasts(ms int) { s.cfg.length = max(s.cfg.length, millis(ms)) }

// roundsMs is n timeouts in milliseconds, with the margin that proxies add when they wait for a round.
func (s *sim) roundsMs(n int) int {
	return n * int(s.proxies[0].reconciler.roundsEnd().Microseconds()) / 1000
}

// stretch is the factor for the durations of random schedules, which are written for shortTimeout.
// It follows the pace, up to the default one. A schedule thus has about the same number of commands
// and faults at every timeout, and the longer faults outlast the default timeout.
func (c *simConfig) stretch() time.Duration {
	return min(c.times().Stalled(), timing.For(0).Stalled()) / shortTimeout
}

// stretched is a random duration in stretched milliseconds.
func (s *sim) stretched(low, high float64) time.Duration {
	return s.between(low, high) * s.cfg.stretch()
}

// tokenRest is how long a client waits before it uses a token through another proxy.
func (s *sim) tokenRest() time.Duration { return 2*s.timeout() + time.Millisecond }

// calmDown is long enough to connect again and to finish all commands.
func (s *sim) calmDown() time.Duration {
	if s.cfg.calm && s.cfg.rolling == nil {
		return 3 * time.Second
	}
	return 2750*time.Millisecond + s.cfg.times().RegisterOp()
}
