package masters

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"redlock-proxy/internal/finding"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/masters/internal/replica"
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

// ReadMemory asks the connected members for their use of memory, by address. That of
// [Cluster.Report] can be seconds old. Embedded masters report none.
func (c *Cluster) ReadMemory(ctx context.Context) (map[string]health.Memory, error) {
	d, err := c.database(0)
	if err != nil || d.reconciler == nil {
		return nil, err
	}
	all := map[string]health.Memory{}
	for _, u := range d.reconciler.ups {
		if s := u.snapshot(); s.member && s.conn != nil {
			info, err := s.conn.client.Do(ctx, s.conn.client.B().Arbitrary("INFO", "memory").Build()).ToString()
			if err != nil {
				return nil, fmt.Errorf("cannot read the memory use of %s: %w", u.Name(), err)
			}
			all[u.Name()] = memoryOf(replica.ParseInfo(info))
		}
	}
	return all, nil
}

// halfUsed reports whether a voting master has used half of the room that it had when all members
// last voted. It keeps the bytes in use at that time in baseline.
func (r roster) halfUsed(baseline map[*upstream]int64) (used bool) {
	const assumedRoom = 256 << 20 // on a master without maxmemory
	for _, p := range r.peers {
		m := p.u.snapshot().usage
		if r.allVote() || baseline[p.u] == 0 {
			baseline[p.u] = m.Used
		}
		used = used || m.Used > (baseline[p.u]+cmp.Or(m.Limit, baseline[p.u]+assumedRoom))/2
	}
	return used
}

// memoryFinding reports masters that are nearly full or will be, and withdrawals.
func (c *Cluster) memoryFinding(masters []health.Master, size int) health.Finding {
	f := fullFinding(masters, size, len(c.cfg.ConsensusKeys) > 0)
	if f.Name == "" {
		f = c.adoptionFinding(masters)
	}
	return c.withWithdrawals(f)
}

// fullFinding names the members that are nearly full. A member without a vote
// is a likely cause: it may hold older values, so the others must keep their expired records.
func fullFinding(masters []health.Master, size int, consensus bool) health.Finding {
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
	remedy, kept := "Raise maxmemory, or delete keys.", "Expired counters and collections"
	if consensus {
		remedy = "Raise maxmemory, delete keys, or narrow --consensus-keys, whose locks need about three times the memory."
		kept = "Released locks of --consensus-keys, and expired counters and collections, can"
	}
	if voting < size && len(absent) > 0 { // a master that has left may still be listed
		remedy = kept + " stay in memory until every master votes: raise maxmemory, then restore " +
			strings.Join(absent, ", ") + " or run REDLOCK MASTERS REPLACE."
	}
	problem := fmt.Sprintf("Memory is over %d%% of maxmemory on %s.", health.MemoryWarning, strings.Join(full, ", "))
	return health.Finding{Name: finding.Memory, Severity: health.Warning, Problem: problem, Action: remedy}
}

// withWithdrawals adds the members that are withdrawn in any database to the memory finding.
func (c *Cluster) withWithdrawals(f health.Finding) health.Finding {
	for k, u := range c.inUse()[0].reconciler.ups {
		if all := c.inUse(); slices.ContainsFunc(all[:], func(d *database) bool { return d != nil && d.reconciler.ups[k].snapshot().withdrawn }) {
			f.Name, f.Severity = finding.Memory, health.Warning
			f.Problem = strings.TrimSpace(f.Problem + " The vote of " + u.Name() + " is withdrawn, so that the other masters can free memory. It needs a resync, or a delayed restart if too few others vote.")
			f.Action = cmp.Or(f.Action, "Restore the absent master or run REDLOCK MASTERS REPLACE.")
		}
	}
	return f
}
