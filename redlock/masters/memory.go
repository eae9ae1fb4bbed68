package masters

import (
	"fmt"
	"strconv"
	"strings"

	"redlock-proxy/internal/finding"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/membership"
)

// memoryOf reads the memory section of INFO.
func memoryOf(info map[string]string) health.Memory {
	field := func(name string) int64 {
		n, _ := strconv.ParseInt(info[name], 10, 64) // 0 if the server hides it
		return n
	}
	return health.Memory{Used: max(field("used_memory")-field("mem_not_counted_for_evict"), 0), Limit: field("maxmemory")}
}

// memoryFinding names the members that are nearly full. A member without a vote
// is a likely cause: it may hold older values, so the others must keep their expired records.
func memoryFinding(masters []health.Master, size int) health.Finding {
	var full, absent []string
	voting := 0
	for i := range masters {
		m := &masters[i]
		if m.Cause == membership.NoMember {
			continue
		}
		if m.Memory.NearlyFull() {
			full = append(full, m.Name)
		}
		if m.Votes {
			voting++
		} else {
			absent = append(absent, m.Name)
		}
	}
	if len(full) == 0 {
		return health.Finding{}
	}
	remedy := "Raise maxmemory, or delete keys."
	if voting < size && len(absent) > 0 { // a master that has left may still be listed
		remedy = "Expired counters and collections stay in memory until every master votes: raise maxmemory, then restore " +
			strings.Join(absent, ", ") + " or run REDLOCK MASTERS REPLACE."
	}
	problem := fmt.Sprintf("Memory is over %d%% of maxmemory on %s.", health.MemoryWarning, strings.Join(full, ", "))
	return health.Finding{Name: finding.Memory, Severity: health.Warning, Problem: problem, Action: remedy}
}
