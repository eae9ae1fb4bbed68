package cause

import (
	"slices"
	"strings"

	"redlock-proxy/integration/torture/ledger"
)

// bareMajority recognizes NOQUORUM for a lock on a bare majority, and its consequences: a lease
// that ends without a renewal, and a lock that stays held because its release failed.
func bareMajority(f ledger.Finding, h *history) bool {
	op := f.Op
	if f.Kind == ledger.Stuck {
		op = h.lastRelease(f.Op)
	}
	grant, granted := h.lastGrant(op.Arrived)
	return granted && slices.Contains([]ledger.Kind{ledger.Error, ledger.Slow, ledger.Lost, ledger.Stuck}, f.Kind) && noQuorum(op) && h.onBareMajority(grant, op)
}

// outwaitedBareMajority recognizes the loser of a race who gets the lock only after it has expired,
// because the register froze the only copy that it could see.
func outwaitedBareMajority(f ledger.Finding, h *history) bool {
	loser, winner, raced := h.contenders(f.Op)
	frozen := slices.ContainsFunc(slices.Concat(h.Writes...), func(w ledger.Write) bool {
		return w.At < loser.Arrived && startsWith([]ledger.Write{w}, "HSET", h.Key, "copy", winner.token)
	})
	return raced && f.Kind == ledger.Slow && loser.granted() && winner.granted() && frozen && h.onBareMajority(winner, f.Op)
}

// onBareMajority reports whether a command met a grant that one master had refused for another
// copy and still lacked, after its proxy had failed together with a granting master.
func (h *history) onBareMajority(grant acquire, op ledger.Op) bool {
	outage, absent := h.absentDuring(op)
	if !absent || !slices.Contains(h.FailedProxies, grant.Proxy) {
		return false
	}
	present := h.present(outage)
	return slices.ContainsFunc(present, func(holder master) bool {
		c := holder.copyAt(max(op.Sent, grant.Arrived))
		lacks := func(m master) bool { return m.refusedForRival(grant) && !m.stored(c.id, op.Sent) }
		return c.token == grant.token && slices.ContainsFunc(present, lacks) &&
			h.masters[outage.Master].stored(c.id, grant.Arrived)
	})
}

// lastRelease returns the last step of a release that ended before a command.
func (h *history) lastRelease(before ledger.Op) ledger.Op {
	for _, op := range slices.Backward(h.Ops) {
		name, _, _ := strings.Cut(op.Command, " ")
		if op.Arrived <= before.Sent && slices.Contains([]string{"release", "pair-release", "DEL", "WATCH", "GET", "EXEC"}, name) {
			return op
		}
	}
	return ledger.Op{}
}
