package masters

import (
	"fmt"
	"strconv"
	"strings"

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

// noteMemory records the master's memory, and logs when it becomes nearly full.
func (u *upstream) noteMemory(m health.Memory) {
	u.mu.Lock()
	before := u.usage
	u.usage = m
	u.mu.Unlock()
	if u.db == 0 && m.NearlyFull() && !before.NearlyFull() {
		u.log.Warn("master is nearly full; run REDLOCK STATUS for the remedy", "master", u.addr.Address, "memory", m.String())
	}
}

// withMemoryWarning adds the members that are nearly full to a summary. A member without a vote
// is a likely cause: it may hold older values, so the others must keep their expired records.
func withMemoryWarning(h health.Summary, masters []health.Master, size int) health.Summary {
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
		return h
	}
	remedy := "Raise maxmemory, or delete keys."
	if voting < size && len(absent) > 0 { // a master that has left may still be listed
		remedy = "Expired counters and collections stay in memory until every master votes: raise maxmemory, then restore " +
			strings.Join(absent, ", ") + " or run REDLOCK MASTERS REPLACE."
	}
	return withWarning(h, fmt.Sprintf("Memory is over %d%% of maxmemory on %s.", health.MemoryWarning, strings.Join(full, ", ")), remedy)
}
