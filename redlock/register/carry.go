package register

import (
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/register/acceptor"
)

// A proxy cannot see how long a value travels from and to the masters, so each write would
// stop its TTLs for a round trip. A master that holds the previous value knows that time, and
// adds it to the age. TTLs that the write sets lose it too, so it comes out of their slack.

// carry describes the value that results make of st, whose TTLs they saw reduced by age.
func (r *Register) carry(st *state, age time.Duration, results []Result) acceptor.Carry {
	c := acceptor.Carry{From: st.ballot, Aged: age, Most: r.OpTimeout}
	for i := range results {
		switch result := &results[i]; {
		case !result.Write:
		case !result.Carries || st.value == nil:
			return acceptor.Carry{}
		case !redlock.IsForever(result.TTL):
			c.Most = min(c.Most, r.quorum.Slack(result.TTL)/4)
		}
	}
	return c
}
