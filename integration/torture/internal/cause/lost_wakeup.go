package cause

import (
	"slices"
	"strings"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

// announcementTime is how long the news of a blocked client or of a push may take between proxies.
const announcementTime = 100 * time.Millisecond

// unansweredRelease recognizes a waiter who sleeps after a release that got an error or no reply.
// Only a signal that expires or a message can be lost in that way, not a permit or a place in a queue.
func unansweredRelease(f ledger.Finding, h *history) bool {
	release, ok := h.wakingRelease()
	return ok && f.Kind == ledger.Asleep && !release.Answered()
}

// unannouncedWaiter recognizes a waiter who sleeps because the release's proxy died after its reply,
// before it had written and announced the signal. Every waiter had blocked on another proxy, just before the release.
func unannouncedWaiter(f ledger.Finding, h *history) bool {
	release, ok := h.wakingRelease()
	words := strings.Fields(release.Command)
	if !ok || f.Kind != ledger.Asleep || words[0] == "publish-release" || !release.Answered() {
		return false
	}
	died := slices.ContainsFunc(h.Deaths, func(d ledger.Death) bool {
		by := d.At - announcementTime
		announced := release.Arrived < by && h.acceptedByQuorum(words[2], release.Sent, by)
		return d.Proxy == release.Proxy && d.At >= release.Sent && !announced
	})
	known := slices.ContainsFunc(h.Ops, func(op ledger.Op) bool {
		early := op.Proxy == release.Proxy || op.Arrived < release.Sent-announcementTime
		return op.Reply == ledger.Blocked && early && h.waitsAt(op.Client, release.Sent)
	})
	return died && !known
}

// wakingRelease returns the last release, if it was to push a signal or publish a message.
func (h *history) wakingRelease() (ledger.Op, bool) {
	for _, op := range slices.Backward(h.Ops) {
		name, _, _ := strings.Cut(op.Command, " ")
		if slices.Contains([]string{"signal-release", "list-release", "publish-release"}, name) {
			return op, true
		}
	}
	return ledger.Op{}, false
}

// waitsAt reports whether a client's BLPOP had not ended by some time.
func (h *history) waitsAt(client string, at time.Duration) bool {
	return slices.ContainsFunc(h.Ops, func(op ledger.Op) bool {
		return op.Client == client && strings.HasPrefix(op.Command, "BLPOP ") && op.Arrived >= at
	})
}

// acceptedByQuorum reports whether most masters stored a new value of a register key between two times.
func (h *history) acceptedByQuorum(key string, from, to time.Duration) bool {
	accepted := 0
	for _, writes := range h.Writes {
		if slices.ContainsFunc(writes, func(w ledger.Write) bool {
			return from <= w.At && w.At <= to && startsWith([]ledger.Write{w}, "HSET", key) && slices.Contains(w.Args, "accepted")
		}) {
			accepted++
		}
	}
	return accepted > len(h.Writes)/2
}
