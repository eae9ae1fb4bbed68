package register

import (
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register/acceptor"
)

// This file implements age inheritance: a new value inherits the age of the value that it replaces.
//
// A proxy cannot see how long a value travels from and to the masters, so each write would
// stop its TTLs for a round trip. A master that holds the previous value knows that time, and
// adds it to the age. A record has one age, so the TTLs that the write sets lose that time too.
// The caller pads them by [View.Transit], and any further time comes out of their slack.

// ageInheritance describes how the value that results make of st inherits its age. The results saw the
// TTLs of st reduced by age. lost is the most that the TTLs which they set can lose beyond their padding.
func (r *Register) ageInheritance(st *state, age, transit time.Duration, results []Result) (c acceptor.Carry, lost time.Duration) {
	c = acceptor.Carry{From: st.ballot, Aged: age, Most: r.OpTimeout}
	for i := range results {
		switch result := &results[i]; {
		case !result.Write:
		case !result.Carries || st.value == nil || r.Off.Carried:
			return acceptor.Carry{}, 0
		case result.Padded:
			c.Most = min(c.Most, transit+result.Margin)
		case !redlock.IsForever(result.TTL):
			c.Most, transit = min(c.Most, r.quorum.Slack(result.TTL)/4), 0
		}
	}
	return c, max(c.Most-transit, 0)
}
