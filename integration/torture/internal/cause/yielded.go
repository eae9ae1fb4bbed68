package cause

import (
	"slices"

	"redlock-proxy/integration/torture/ledger"
)

// yieldedGrant recognizes a loser that finds the lock free after its denial. The rival had a
// quorum only with the absent master, and gave way before it heard that vote.
func yieldedGrant(f ledger.Finding, h *history) bool {
	own, rival, raced := h.contenders(f.Op)
	outage, absent := h.absentDuring(f.Op)
	free := f.Op.Reply == "$-1" || f.Op.Reply == ":-2"
	if f.Kind != ledger.Wrong || !raced || !absent || !free || own.granted() || f.Op.Command == own.Command {
		return false
	}
	for _, unheard := range h.masters[outage.Master].copies {
		if unheard.token != rival.token || unheard.from > own.Arrived {
			continue
		}
		rolledBack, refused := 0, false
		for _, m := range h.present(outage) {
			refused = refused || m.refusedForRival(rival)
			if slices.ContainsFunc(m.copies, func(c lockCopy) bool { return c.id == unheard.id && c.to <= min(f.Op.Arrived, rival.Arrived) }) {
				rolledBack++
			}
		}
		if refused && rolledBack == (len(h.masters)-1)/2 {
			return true
		}
	}
	return false
}
