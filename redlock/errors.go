package redlock

import (
	"fmt"
	"slices"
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
}

// Error is the text behind "-NOQUORUM ".
func (e *NoQuorumError) Error() string {
	if e.TooSlow > 0 {
		return fmt.Sprintf("too slow: %d of %d masters agreed, but only after %v, too late to guarantee the TTL. Check master latency, or raise --op-timeout",
			e.Applied, e.Masters, e.TooSlow.Round(time.Millisecond/10))
	}
	count := fmt.Sprintf("%d of %d masters voted and %d agreed", e.Answered, e.Masters, e.Applied)
	if e.Masters-len(e.Missing) < e.Need { // the others may not have been waited for
		blamed := len(slices.DeleteFunc(slices.Clone(e.Missing), abstain.IsWaiting))
		count = fmt.Sprintf("%d of %d masters did not vote", max(blamed, e.Masters-e.Need+1), e.Masters)
	}
	return strings.TrimSuffix(fmt.Sprintf("%s, %d votes needed; the outcome is unknown; %s", count, e.Need, abstain.Summary(e.Missing)), "; ")
}
