package cause

import "redlock-proxy/integration/torture/ledger"

// orphanedAttempt recognizes a contender who gets NOQUORUM or waits, because its rival's proxy
// failed together with a master, and left a copy on exactly one of the other masters.
func orphanedAttempt(f ledger.Finding, h *history) bool {
	_, rival, raced := h.contenders(f.Op)
	outage, absent := h.absentDuring(f.Op)
	if !raced || !absent || !failsOrWaits(f) || rival.Reply != ledger.Interrupted {
		return false
	}
	copies := 0
	for _, m := range h.present(outage) {
		if m.copyAt(f.Op.Arrived).token == rival.token {
			copies++
		}
	}
	return copies == 1
}
