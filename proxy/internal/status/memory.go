package status

import (
	"strings"

	"redlock-proxy/redlock/health"
)

// memoryLine shows the masters' memory in REDLOCK STATUS, where it is known.
func memoryLine(masters []health.Master) string {
	var each []string
	for i := range masters {
		if m := &masters[i]; m.Memory.Used > 0 {
			each = append(each, m.Name+" "+m.Memory.String())
		}
	}
	if len(each) == 0 {
		return ""
	}
	return OneLine("Memory: " + strings.Join(each, ", ") + ".")
}

func (ch shower) memory(m health.Memory, master labels) {
	ch.gauge("master_memory_used_bytes", "Memory of the master that counts towards its maxmemory; 0 without a connection.", float64(m.Used), master)
	ch.gauge("master_memory_max_bytes", "The master's maxmemory; 0 for no limit, or without a connection.", float64(m.Limit), master)
}
