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
	strays := k.strayDeletes(fault)
	return slices.ContainsFunc(k.overlaps(), func(o overlap) bool {
		// A delayed reply can reverse the order of two grants, so either hold may be the victim.
		return !k.mayBeFreed(o.first, strays, o.second.acquire.Ended) && !k.mayBeFreed(o.second, strays, o.first.acquire.Ended)
	})
}

// strayDelete is a DEL that has removed a lock although its sender no longer had one.
type strayDelete struct {
	wire.Command
	sender string
}

// mayBeFreed reports whether one of the DELs can have run after a hold's SET, and before a time.
func (k *Key) mayBeFreed(h hold, strays []strayDelete, before time.Time) bool {
	for _, set := range k.commandsDuring(h.acquire) {
		if set.Reply == "+OK" && h.acquire.received(set) {
			return slices.ContainsFunc(strays, func(del strayDelete) bool {
				return del.sender != h.acquire.Client && del.Answered.After(set.Sent) && del.Sent.Before(before)
			})
		}
	}
	return false
}

// strayDeletes returns the repeated DELs and their consequences: a holder whose lock was
// removed still sends its own DEL, which removes the lock after that.
func (k *Key) strayDeletes(fault Fault) (strays []strayDelete) {
	holds := k.holds()
	slices.SortFunc(holds, func(a, b hold) int { return a.release.Began.Compare(b.release.Began) })
	for _, h := range holds {
		lockIsGone := k.mayBeFreed(h, strays, h.release.Ended)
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
	return mayHaveRun && !call.received(c) && connectionEnded
}
