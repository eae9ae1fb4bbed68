package exec

import (
	"bytes"
	"fmt"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/pipeline"
)

// largeValue is the size from which an argument can take a noticeable part of the op timeout.
const largeValue = 256 << 10

// explainLarge makes a NOQUORUM reply name the commands' largest argument, if that is large.
// No size is refused in advance: what fits into a round depends on the network and the masters.
func (j *job) explainLarge(commands ...[][]byte) {
	size := 0
	for _, args := range commands {
		for _, arg := range args {
			size = max(size, len(arg))
		}
	}
	if size < largeValue {
		return
	}
	earlier := j.slot.OnClaim
	hint := fmt.Appendf(nil, "; the command has a value of %.1f MiB, which the masters must process within --op-timeout (%v)\r\n",
		float64(size)/(1<<20), j.engine.Times.Timeout())
	j.slot.OnClaim = func(slot *pipeline.Slot) { // runs for each attempt to write the reply
		if earlier != nil {
			earlier(slot)
		}
		if slot.Failed() && slot.Cause == fault.NoQuorum && !bytes.HasSuffix(slot.Reply, hint) {
			slot.Reply = append(bytes.TrimSuffix(slot.Reply, []byte("\r\n")), hint...)
		}
	}
}
