package redlock

import (
	"fmt"
	"strings"
	"time"

	"redlock-proxy/redlock/internal/abstain"
)

// NoQuorumError says that the votes did not decide an operation: whether the
// key is held, free, extended or released is unknown. It is the Err of an
// [Outcome]; what the attempt had created is undone or left to its TTL.
type NoQuorumError struct {
	Masters  int // N
	Need     int // the quorum, N/2+1
	Answered int // votes received
	Applied  int // of these, masters that did what was asked
	// Abstained counts the replies that were no votes, such as errors.
	Abstained int
	// TooSlow is set when the votes were there but could not be handed to the
	// client in time; it is the time that had passed.
	TooSlow time.Duration
	// Overtaken is always false.
	//
	// Deprecated: Grant IDs keep operations with the same token apart.
	Overtaken bool
	// Missing names each master without a vote, and why. It omits those that were not
	// waited for because the others already ruled out a quorum.
	Missing []string

	unasked bool // see [Poll.Unavailable]
}

// Error is the text behind "-NOQUORUM ".
func (e *NoQuorumError) Error() string {
	if e.TooSlow > 0 {
		return fmt.Sprintf("too slow: %d of %d masters agreed, but only after %v, too late to guarantee the TTL. Check master latency, or raise --op-timeout",
			e.Applied, e.Masters, e.TooSlow.Round(time.Millisecond/10))
	}
	count := fmt.Sprintf("%d of %d masters answered and %d agreed", e.Answered+e.Abstained, e.Masters, e.Applied)
	switch {
	case e.unasked && e.Masters-len(e.Missing) < e.Need:
		count = fmt.Sprintf("%d of %d masters can vote", e.Masters-len(e.Missing), e.Masters)
	case e.Abstained > 0 && e.Answered < e.Need:
		count = fmt.Sprintf("%d of %d masters answered but %d voted", e.Answered+e.Abstained, e.Masters, e.Answered)
	}
	return strings.TrimSuffix(fmt.Sprintf("%s, %d needed; the outcome is unknown; %s", count, e.Need, abstain.Summary(e.Missing)), "; ")
}
