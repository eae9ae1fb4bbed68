package cause

import (
	"slices"

	"redlock-proxy/integration/torture/ledger"
)

// unfinishedSplit recognizes a race without a winner, in which each contender gave up a split vote.
func unfinishedSplit(f ledger.Finding, h *history) bool {
	return f.What == ledger.NoWinner && len(h.acquires) == 2 && h.gaveUpSplit(h.acquires[0]) && h.gaveUpSplit(h.acquires[1])
}

// deniedBeforeTheGrant recognizes a loser who read the lock as free: it gave up a split vote,
// and the winner rolled back too before it tried again.
func deniedBeforeTheGrant(f ledger.Finding, h *history) bool {
	loser, winner, ok := h.contenders(f.Op)
	free := f.Op.Reply == "$-1" || f.Op.Reply == ":-2"
	return ok && f.What == ledger.WinnerNotShown && free && h.gaveUpSplit(loser) && h.rolledBack(winner, min(winner.Arrived, f.Op.Arrived))
}

// gaveUpSplit reports whether a denied acquire met a rival's copy on one master, and was stored
// and rolled back on another.
func (h *history) gaveUpSplit(a acquire) bool {
	return a.denied() && h.rolledBack(a, never) && slices.ContainsFunc(h.masters, func(m master) bool { return m.refusedForRival(a) })
}
