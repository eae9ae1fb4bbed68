package cause

import (
	"slices"
	"strings"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

// unclosedRelease recognizes a second holder whose victim had given up on a release without closing its
// connection, and had locked again through another proxy. Most masters must have ended that lock since.
//
// These clients release a lock on the connection that has acquired it, so a replaced proxy refuses such a
// release. The network must therefore have delayed it. A pause of the proxy explains nothing.
func unclosedRelease(f ledger.Finding, h *history) bool {
	i := slices.IndexFunc(h.Ops, func(op ledger.Op) bool { return op.Unclosed && isRelease(op) })
	if f.Kind != ledger.Second || i < 0 {
		return false
	}
	abandoned := h.Ops[i]
	if !h.metClientCut(abandoned) {
		return false
	}
	return slices.ContainsFunc(h.Ops[i+1:], func(op ledger.Op) bool {
		lockedAgain := op.Client == abandoned.Client && op.Proxy != abandoned.Proxy && isGrant(op)
		return lockedAgain && op.Arrived < f.Op.Sent && h.endedByQuorum(op.Arrived, f.Op.Sent)
	})
}

// metClientCut reports whether the link to a command's proxy was cut while its client waited.
func (h *history) metClientCut(op ledger.Op) bool {
	return slices.ContainsFunc(h.ClientCuts, func(cut ledger.ClientCut) bool {
		return cut.Proxy == op.Proxy && cut.From <= op.Arrived && op.Sent <= cut.To
	})
}

func isRelease(op ledger.Op) bool {
	name, _, _ := strings.Cut(op.Command, " ")
	return name == "release" || name == "hash-release" || name == "DEL"
}

func isGrant(op ledger.Op) bool {
	name, _, _ := strings.Cut(op.Command, " ")
	return name == "SET" && op.Reply == "+OK" || name == "hash-acquire" && op.Reply == "$-1"
}

// endedByQuorum reports whether most masters deleted the key, or stored a new value of it in the
// register, between two times.
func (h *history) endedByQuorum(from, to time.Duration) bool {
	deleted := 0
	for _, writes := range h.Writes {
		if slices.ContainsFunc(writes, func(w ledger.Write) bool {
			return from <= w.At && w.At <= to && w.Args[0] == "DEL" && slices.Contains(w.Args[1:], h.Key)
		}) {
			deleted++
		}
	}
	return deleted > len(h.Writes)/2 || h.acceptedByQuorum(h.Key, from, to)
}
