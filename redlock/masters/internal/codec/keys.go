package codec

import (
	"redlock-proxy/redlock/membership"
)

// CompanionKey is where a master stores the [Tag] of a lock.
func CompanionKey(quorum, key string) string { return membership.OwnKey(quorum, "g:"+key) }

// FenceKeys are the KEYS of [FenceScript] after the lock.
func FenceKeys(quorum string, key []byte) [3]string {
	return [...]string{membership.OwnKey(quorum, "fence:"+string(key)), membership.OwnKey(quorum, "fence"), membership.OwnKey(quorum, "fence floor")}
}

// HorizonKey is the max-expiry watermark, which outlives every lock: see horizon.go.
func HorizonKey(quorum string) string { return membership.OwnKey(quorum, "horizon") }

// MeasuredKey exists while the watermarks are measured: see measure.go.
func MeasuredKey(quorum string) string { return membership.OwnKey(quorum, "measured") }

// OffsetsKey holds the masters' clock offsets. It has no TTL, which a step could end.
func OffsetsKey(quorum string) string { return membership.OwnKey(quorum, "clocks") }

// StampKey holds the master's stamp.
func StampKey(quorum string) string { return membership.OwnKey(quorum, "stamp") }

// ShiftKey holds the progress of the pass.
func ShiftKey(quorum string) string { return membership.OwnKey(quorum, "shift") }

// FenceQueueLength is the number of names whose last fencing token a master keeps although their
// locks are free. The tokens of older names become the floor for all names. A shorter queue would
// bring that floor so close to the present that concurrent requests need a second round.
const FenceQueueLength = 1024

// FenceLag is how many microseconds a name without a last fencing token may lag behind the largest
// token of any name. A request that is further behind comes from clocks that were set back, and must
// exceed the largest. Without this margin, concurrent requests would succeed one per round.
const FenceLag = 1_000_000
