package cause

import (
	"slices"

	"redlock-proxy/integration/torture/ledger"
)

// readInSplit recognizes NOQUORUM for a read that was pipelined after a contender's acquire,
// when each contender had come first on one of the masters that were present.
func readInSplit(f ledger.Finding, h *history) bool {
	own, rival, raced := h.contenders(f.Op)
	outage, absent := h.absentDuring(f.Op)
	if !raced || !absent || f.Kind != ledger.Error || !noQuorum(f.Op) || f.Op == own.Op {
		return false
	}
	cameFirst := func(a, b acquire) bool {
		return slices.ContainsFunc(h.present(outage), func(m master) bool { return m.refusedForRival(b) && m.copies[0].token == a.token })
	}
	return cameFirst(own, rival) && cameFirst(rival, own)
}
