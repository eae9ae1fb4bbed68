package cause

import (
	"slices"
	"strings"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

// history is evidence in the terms that recognizers use.
type history struct {
	Evidence
	masters  []master
	acquires []acquire
}

// acquire is a client's attempt to take a string lock.
type acquire struct {
	ledger.Op
	token string
	pair  bool // of two keys
}

func (a acquire) granted() bool { return a.Reply == "+OK" || a.Reply == ":1" }

func newHistory(e Evidence) *history {
	h := &history{Evidence: e}
	for _, writes := range e.Writes {
		h.masters = append(h.masters, replay(e.Key, writes))
	}
	for _, op := range e.Ops {
		switch words := strings.Fields(op.Command); {
		case words[0] == "SET" && slices.Contains(words, "NX"):
			h.acquires = append(h.acquires, acquire{op, words[2], false})
		case words[0] == "pair-acquire":
			h.acquires = append(h.acquires, acquire{op, words[3], true})
		}
	}
	return h
}

// lastGrant returns the last successful acquire that was sent by some time.
func (h *history) lastGrant(by time.Duration) (acquire, bool) {
	for _, a := range slices.Backward(h.acquires) {
		if a.granted() && a.Sent <= by {
			return a, true
		}
	}
	return acquire{}, false
}

// contenders takes a command of a race: an acquire, or a read that was pipelined after it.
// It returns the acquire of that client, and that of its rival.
func (h *history) contenders(op ledger.Op) (own, rival acquire, ok bool) {
	if len(h.acquires) < 2 {
		return own, rival, false
	}
	if own, rival = h.acquires[0], h.acquires[1]; own.Proxy != op.Proxy {
		own, rival = rival, own
	}
	return own, rival, own.Sent == op.Sent
}

// absentDuring returns the master that was out of service during a command.
func (h *history) absentDuring(op ledger.Op) (ledger.Outage, bool) {
	for _, o := range h.Outages {
		if o.From <= op.Arrived && op.Sent <= o.To {
			return o, true
		}
	}
	return ledger.Outage{}, false
}

// present returns the masters besides the absent one.
func (h *history) present(o ledger.Outage) []master {
	return slices.Delete(slices.Clone(h.masters), o.Master, o.Master+1)
}

// refusedForRival reports whether an acquire met another attempt's copy on a master. The acquire
// of a pair writes nothing then, so the other copy must have been there during the command.
func (m *master) refusedForRival(a acquire) bool {
	return slices.Contains(m.refused, a.token) || a.pair && slices.ContainsFunc(m.copies, func(c lockCopy) bool {
		return c.token != a.token && c.from <= a.Arrived && a.Sent <= c.to
	})
}

// failsOrWaits reports whether the finding is a NOQUORUM error or a slow reply.
func failsOrWaits(f ledger.Finding) bool {
	return f.Kind == ledger.Error && noQuorum(f.Op) || f.Kind == ledger.Slow
}

func noQuorum(op ledger.Op) bool { return op.Failed() && strings.Contains(op.Reply, "NOQUORUM") }
