package masters

import (
	"fmt"
	"slices"

	"redlock-proxy/internal/wait"
	"redlock-proxy/redlock/membership"
)

// watchAddresses closes the connections that were opened while an address led to the wrong server.
// It asks on separate connections, so that it interrupts no resync or delayed restart.
func (c *Cluster) watchAddresses(root *reconciler) {
	for wait.Sleep(c.ctx, redialPeriod) == nil {
		began, runs := root.clock.Now(), make([]string, len(root.ups))
		root.tasks.All(len(runs), func(i int) {
			if s, err := root.ups[i].openScanner(c.ctx, ""); err == nil {
				runs[i] = s.Run
				s.Release()
			}
		})
		for _, d := range c.inUse() {
			for i := 0; d != nil && i < len(runs); i++ {
				u := d.reconciler.ups[i]
				if conn, _ := u.connection(); conn != nil && conn.facts.received < began && isMisdirected(runs, i, conn.facts.id.Run, u.report().Cause) {
					conn.lose("its address now leads to another server")
				} else if conn != nil && u.db == 0 && conn.facts.id.Run == runs[i] {
					c.bus.ExpectServer(i, runs[i])
				}
			}
		}
	}
}

// isMisdirected reports whether master i should leave the server with a run_id. runs has the run_id
// at each address, or "". The addresses may be wrong right now, so a working connection is kept
// unless its server and its address would each still serve one master.
func isMisdirected(runs []string, i int, run string, cause membership.Cause) bool {
	failing := cause != membership.NoCause && cause != membership.RefusesLocks
	elsewhere := slices.Contains(runs, run)
	unique := runs[i] != "" && slices.Index(runs, runs[i]) == i && !slices.Contains(runs[i+1:], runs[i])
	if runs[i] == run {
		return false
	}
	if failing && elsewhere {
		return true // its server belongs to another master's address
	}
	// Otherwise it leaves only for a server that no other address leads to.
	return unique && (failing || elsewhere)
}

// memberOf names the member that has a record, or is empty.
func (u *upstream) memberOf(record []byte) string {
	if r, err := u.config.Parse(record); err == nil {
		return fmt.Sprint(r.SetName(), " ", r.Place)
	}
	return ""
}

// inheritClock continues from a member's last connection if the address led to another member
// before. Otherwise, the difference between their clocks would look like a step.
func (u *upstream) inheritClock(record []byte) {
	u.mu.Lock()
	defer u.mu.Unlock()
	was, is := u.memberOf(u.raw), u.memberOf(record)
	stored, _ := u.lastChecks.LoadAndDelete(is)
	last, ok := stored.(voteCheck)
	memberChanged := was != "" && is != "" && was != is
	if ok && memberChanged {
		last.generation, last.steps = u.check.generation, u.check.steps
		*u.check = last
	}
}
