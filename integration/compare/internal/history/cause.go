package history

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"redlock-proxy/integration/compare/internal/wire"
)

// Fault is what a trial has done to a server.
type Fault struct {
	Server       netip.Addr
	Began, Ended time.Time
	Killed       bool
}

// HasUnexplainedHolder reports whether the key had a second holder without evidence of a cause that
// docs/guarantees.md lists. The only cause that it recognizes is a repeated DEL.
func (k *Key) HasUnexplainedHolder(fault Fault) bool {
	freed := k.freedByRepeatedDelete(fault)
	// A delayed reply can reverse the order of two grants, so either hold may be the freed one.
	return slices.ContainsFunc(k.overlaps(), func(o overlap) bool {
		return !freed.before(o.first, o.second) && !freed.before(o.second, o.first)
	})
}

// strayDeletes are DELs that have removed a lock although their sender no longer had one.
type strayDeletes []strayDelete

type strayDelete struct {
	wire.Command
	sender string
}

// mayHaveFreed reports whether one of the DELs can have removed a hold's lock before a time.
func (s strayDeletes) mayHaveFreed(h hold, before time.Time) bool {
	return slices.ContainsFunc(s, func(d strayDelete) bool {
		return d.sender != h.acquire.Client && d.Answered.After(h.acquire.Began) && d.Sent.Before(before)
	})
}

func (s strayDeletes) before(victim, next hold) bool {
	return s.mayHaveFreed(victim, next.acquire.Ended)
}

// freedByRepeatedDelete returns the repeated DELs and their consequences: a holder whose lock was
// removed still sends its own DEL, which removes the lock after that.
func (k *Key) freedByRepeatedDelete(fault Fault) (strays strayDeletes) {
	holds := k.holds()
	slices.SortFunc(holds, func(a, b hold) int { return a.release.Began.Compare(b.release.Began) })
	for _, h := range holds {
		lockIsGone := strays.mayHaveFreed(h, h.release.Ended)
		for _, c := range k.commandsDuring(h.release) {
			if !strings.EqualFold(c.Args[0], "DEL") {
				continue
			}
			if lockIsGone && c.Reply == ":1" {
				strays = append(strays, strayDelete{c, h.acquire.Client})
			}
			lockIsGone = lockIsGone || fault.lostReplyOf(c, h.release)
		}
	}
	return strays
}

// lostReplyOf reports whether a command can have run before the fault, and the server had no way to
// deliver its reply. A running server that closes the connection itself had one.
func (f Fault) lostReplyOf(c wire.Command, call Call) bool {
	mayHaveRun := c.Server.Addr() == f.Server && !c.Arrived.IsZero() && c.Arrived.Before(f.Began)
	connectionEnded := f.Killed || c.ClosedByClientBefore(call.Ended)
	return mayHaveRun && c.Answered.IsZero() && connectionEnded
}
