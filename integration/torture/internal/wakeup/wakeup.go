// Package wakeup checks the history of one key's waiters against what one Redis would do.
//
// Redis serves a blocked client in the same step as the push. So if the lock is free, a waiter may
// still be asleep only in these cases:
//
//   - It was not yet blocked or subscribed when the release was sent, and may have missed the signal.
//   - Another client received the element, or may have: its connection broke, or it left during the release.
//
// A client that leaves after the release's reply has already been served, or never will be. So an
// element that it does not receive must go to the next waiter.
package wakeup

import (
	"fmt"
	"slices"
	"time"

	"redlock-proxy/integration/torture/ledger"
)

// Mechanism is how a release wakes waiters.
type Mechanism int

// The mechanisms.
const (
	Signal  Mechanism = iota // an element in a list that expires, for one waiter
	Permit                   // elements in a list that does not expire, each for one waiter
	Message                  // a message for all subscribers
	Queue                    // REDLOCK LOCK … WAIT
)

// Pops reports whether waiters take elements from a list.
func (m Mechanism) Pops() bool { return m == Signal || m == Permit }

// Outcome is how a wait ended.
type Outcome int

// The outcomes.
const (
	Asleep  Outcome = iota // still connected, and without a reply
	Woken                  // by an element, a message or a grant
	Nothing                // a nil reply, or no reply before the server closed a departed client's connection
	Unknown                // an error or a broken connection, so it may have taken an element or the lock
)

// Wait is one blocking command, or a subscriber's wait for one message.
type Wait struct {
	ledger.Op
	Outcome Outcome
	Element string
	Blocked time.Duration // when the server confirmed that it waits; 0 if it never did
	Left    time.Duration // when the client began to leave; 0 if it stayed
	Noticed time.Duration // by when a running server must have noticed that; 0 if unknown
}

// Release is a command that frees the lock or returns permits.
type Release struct {
	ledger.Op
	Elements []string // that it pushes
}

// State is what reads showed while waiters slept.
type State int

// The states.
const (
	Undecided State = iota
	Free            // the lock does not exist, or the list has a permit
	Taken
)

// History is what the clients of one key did. Its releases do not overlap, and are in order.
type History struct {
	Mechanism Mechanism
	Releases  []Release
	Waits     []Wait
	State     State    // after the last release; Undecided unless the waiters got their full time
	Audited   bool     // the list was read at the end
	Remaining []string // the elements of that read
}

// Check returns the findings, without their key.
func (h *History) Check() []ledger.Finding {
	return slices.Concat(h.surplus(), h.wasted(), h.missing(), h.sleeping())
}

// surplus finds elements that appear more often than they had been pushed.
func (h *History) surplus() (found []ledger.Finding) {
	seen := map[string]int{}
	for _, w := range h.deliveries() {
		seen[w.Element]++
		if pushed := h.pushes(w.Element, w.Arrived); seen[w.Element] > pushed {
			what := fmt.Sprintf("element %q appears %d times after %d pushes", w.Element, seen[w.Element], pushed)
			found = append(found, ledger.Finding{Kind: ledger.Wrong, Op: w.Op, What: what})
		}
	}
	return found
}

// deliveries returns the waits that received an element, in order of arrival. The remaining
// elements follow them.
func (h *History) deliveries() []Wait {
	const end = time.Duration(1<<63 - 1)
	all := slices.DeleteFunc(slices.Clone(h.Waits), func(w Wait) bool { return w.Outcome != Woken || !h.Mechanism.Pops() })
	slices.SortFunc(all, func(a, b Wait) int { return int(a.Arrived - b.Arrived) })
	for _, element := range h.Remaining {
		all = append(all, Wait{Op: ledger.Op{Command: "LRANGE", Arrived: end, Reply: element}, Element: element})
	}
	return all
}

// pushes counts the releases that may have pushed an element by some time.
func (h *History) pushes(element string, by time.Duration) (n int) {
	for _, r := range h.Releases {
		if r.Sent <= by && slices.Contains(r.Elements, element) {
			n++
		}
	}
	return n
}

// wasted finds elements that were written to a client long after it had left. A real client
// would not have read them.
func (h *History) wasted() (found []ledger.Finding) {
	for _, w := range h.deliveries() {
		if w.Noticed != 0 && w.Arrived > w.Noticed {
			what := fmt.Sprint("an element goes to a client that left ", w.Arrived-w.Left, " earlier")
			found = append(found, ledger.Finding{Kind: ledger.Wrong, Op: w.Op, What: what})
		}
	}
	return found
}

// missing finds permits that were neither delivered nor remain in the list.
func (h *History) missing() (found []ledger.Finding) {
	if h.Mechanism != Permit || !h.Audited {
		return nil
	}
	delivered, takers := h.deliveries(), slices.Clone(h.Waits)
	// The latest permit has the fewest possible takers, so it chooses first.
	for _, r := range slices.Backward(h.Releases) {
		for _, element := range r.Elements {
			if !r.Answered() || slices.ContainsFunc(delivered, func(w Wait) bool { return w.Element == element }) {
				continue
			}
			if i := slices.IndexFunc(takers, r.mayBeLostWith); i >= 0 {
				takers = slices.Delete(takers, i, i+1)
			} else {
				found = append(found, ledger.Finding{Kind: ledger.Lost, Op: r.Op, What: fmt.Sprintf("permit %q vanishes", element)})
			}
		}
	}
	return found
}

// mayBeLostWith reports whether Redis could have given the release's element to a client that
// never saw it. Redis drops a reply if it reads the release and the disconnect together.
func (r Release) mayBeLostWith(w Wait) bool {
	leftDuring := w.Outcome == Nothing && w.Left != 0 && w.Left <= r.Arrived
	return w.Arrived >= r.Sent && (w.Outcome == Unknown || leftDuring)
}

// sleeping finds the oldest waiter that the last release should have woken.
func (h *History) sleeping() []ledger.Finding {
	if len(h.Releases) == 0 {
		return nil
	}
	last := h.Releases[len(h.Releases)-1]
	for _, w := range h.Waits {
		switch {
		case w.Outcome != Asleep:
		case h.State == Free && h.owed(last, w):
			return []ledger.Finding{{Kind: ledger.Asleep, Op: w.Op, What: "a waiter sleeps although the lock is free"}}
		case h.State == Taken && h.Mechanism != Permit && last.Answered() && !h.consumed(last):
			return []ledger.Finding{{Kind: ledger.Stuck, Op: w.Op, What: "the lock is unavailable after its release"}}
		}
	}
	return nil
}

// owed reports whether a release that took effect must wake a waiter.
func (h *History) owed(r Release, w Wait) bool {
	if h.Mechanism == Permit || h.Mechanism == Queue {
		return true
	}
	return w.Blocked != 0 && w.Blocked <= r.Sent && !h.consumed(r)
}

// consumed reports whether some waiter may have got a release's only element, or the lock.
func (h *History) consumed(r Release) bool {
	return h.Mechanism != Message && slices.ContainsFunc(h.Waits, func(w Wait) bool {
		return w.Outcome == Woken && w.Arrived >= r.Sent || r.mayBeLostWith(w)
	})
}
