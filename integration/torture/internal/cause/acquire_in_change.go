package cause

import (
	"slices"
	"strings"

	"redlock-proxy/integration/torture/ledger"
)

// acquireInChange recognizes NOQUORUM for an acquire with a pipelined read, whose votes a membership
// change has voided. Only the error shows which votes the proxy discarded.
func acquireInChange(f ledger.Finding, h *history) bool {
	own, _, raced := h.contenders(f.Op)
	if !raced || f.Kind != ledger.Error || !noQuorum(f.Op) || f.Op != own.Op {
		return false
	}
	pipelined := slices.ContainsFunc(h.Ops, func(op ledger.Op) bool { return op != own.Op && op.Proxy == own.Proxy && op.Sent == own.Sent })
	voided := strings.Contains(own.Reply, "membership record changed") || strings.Contains(own.Reply, "admitted after the request began")
	return pipelined && voided && h.ChangeFrom <= own.Arrived && own.Sent <= h.ChangeTo
}
