package masters

import (
	"bytes"
	"fmt"
	"time"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/internal/abstain"
	"redlock-proxy/redlock/membership"
)

// An admitted master is shown as not voting if at least uncountedReplies in a row, over at least
// uncountedTime, have not counted. Without another reply, that is forgotten after uncountedKept.
const (
	uncountedReplies = 5
	uncountedTime    = 2 * time.Second
	uncountedKept    = 10 * time.Second
)

// uncounted is the run of an admitted master's replies that were not votes, whatever the reason.
type uncounted struct {
	replies     int
	first, last time.Duration // Clock time
	reason      string
	took        time.Duration // if that is the reason
}

// observe takes a judged answer that was received at a Clock time.
func (n *uncounted) observe(c *redlock.Call, a *redlock.Answer, received, timeout time.Duration) {
	began, inRound := c.Round()
	if c.Step != nil {
		began = max(began, c.Deadline-timeout) // its poll may be that of a kept promise
	}
	late := received-began > timeout
	switch {
	case !inRound, bytes.HasPrefix(c.Table.Key, []byte(membership.OwnKeys)): // only clients' commands matter
	case a.Votes && !late:
		n.replies = 0
	case a.ReasonKind != abstain.Key:
		if n.replies == 0 || received-n.last > uncountedKept {
			n.replies, n.first = 0, received
		}
		n.replies++
		n.last = received
		n.reason = a.Reason
		n.took = received - began
	}
}

// ongoing reports whether the run is long and recent enough to show the master as not voting.
func (n *uncounted) ongoing(now time.Duration) bool {
	sustained := n.replies >= uncountedReplies && n.last-n.first >= uncountedTime
	stale := now-n.last > uncountedKept
	return sustained && !stale
}

// check corrects the report of a master that seems to be well.
func (n *uncounted) check(r *health.Master, now time.Duration) {
	if r.Cause != membership.NoCause || !n.ongoing(now) {
		return
	}
	r.Votes = false
	r.State = "does not vote"
	r.Cause = membership.Uncounted
	r.Reason = "its replies do not count: " + n.reason
	if n.reason == "" {
		r.Reason += fmt.Sprintf("they take %v, longer than --op-timeout", n.took.Round(10*time.Millisecond))
	}
}
