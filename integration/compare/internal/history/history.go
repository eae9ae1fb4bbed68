// Package history judges what happened to one lock key during a trial.
//
// A worker believes that it holds a lock from when its acquire has returned until it calls release.
// All times come from the observer's clock. A trial ends before any TTL does, so no lock may expire.
package history

import (
	"slices"
	"strings"
	"time"

	"redlock-proxy/integration/compare/internal/wire"
)

// The answers of a call. Any other answer is an error.
const (
	Yes = "yes"
	No  = "no"
)

// Op is the kind of a call.
type Op string

// The kinds of call.
const (
	Acquire Op = "acquire"
	Release Op = "release"
	// Exists is the observer's own question, either for a holder or after the last worker has ended.
	Exists Op = "exists"
)

// Call is a call of a lock library, or a question of the observer.
type Call struct {
	Client       string // each client has at most one worker per key; empty for the final Exists
	Op           Op
	Began, Ended time.Time
	Answer       string
}

// Failed reports whether the call has ended with an error.
func (c Call) Failed() bool { return c.Answer != Yes && c.Answer != No }

// Granted reports whether the call has acquired the lock.
func (c Call) Granted() bool { return c.Op == Acquire && c.Answer == Yes }

// received reports whether a command's reply has arrived before the call ended.
func (c Call) received(command wire.Command) bool {
	return !command.Answered.IsZero() && command.Answered.Before(c.Ended)
}

// ReleaseKind is how a library releases its locks.
type ReleaseKind int

// The kinds of release.
const (
	ByToken ReleaseKind = iota // it compares the lock's token
	ByDel
)

// Key is the history of a key.
type Key struct {
	Library  string
	Release  ReleaseKind
	Calls    []Call         // every grant has a later release
	Commands []wire.Command // those of a call are in the order in which they were sent
}

// hold is the time in which a worker believed that it held the lock.
type hold struct {
	acquire, release Call
	missing          bool // the observer found no key meanwhile
}

// holds returns the holds in the order of their grants.
func (k *Key) holds() (all []hold) {
	latest := map[string]int{} // by client
	for _, call := range k.Calls {
		switch {
		case call.Granted():
			latest[call.Client] = len(all)
			all = append(all, hold{acquire: call})
		case call.Op == Release:
			all[latest[call.Client]].release = call
		case call.Op == Exists && call.Client != "":
			all[latest[call.Client]].missing = call.Answer == No
		}
	}
	slices.SortFunc(all, func(a, b hold) int { return a.acquire.Ended.Compare(b.acquire.Ended) })
	return all
}

// overlap is two holds at the same time.
type overlap struct{ first, second hold }

func (k *Key) overlaps() (all []overlap) {
	holds := k.holds()
	for i, second := range holds {
		for _, first := range holds[:i] {
			if second.acquire.Ended.Before(first.release.Began) {
				all = append(all, overlap{first, second})
			}
		}
	}
	return all
}

// HadSecondHolder reports whether two workers have believed at the same time that they held the lock.
func (k *Key) HadSecondHolder() bool { return len(k.overlaps()) > 0 }

// IsLeftHeld reports whether the key is not free although all workers have ended. A key that cannot
// be read is not free.
func (k *Key) IsLeftHeld() bool {
	return slices.ContainsFunc(k.Calls, func(c Call) bool { return c.Op == Exists && c.Client == "" && c.Answer != No })
}

// WasLost reports whether a lock has ended before its holder released it.
func (k *Key) WasLost() bool {
	return k.HadSecondHolder() || slices.ContainsFunc(k.holds(), func(h hold) bool {
		return h.missing || h.release.Answer == No && !k.mayHaveRunTwice(h.release)
	})
}

// Errors counts the calls that have failed. A library also fails a release if it finds no lock.
func (k *Key) Errors() (n int) {
	for _, call := range k.Calls {
		if call.Failed() || call.Op == Release && call.Answer == No {
			n++
		}
	}
	return n
}

// mayHaveRunTwice reports whether a call had a command with an unknown outcome. If the library has
// repeated a release, then its own first command may have removed the lock.
func (k *Key) mayHaveRunTwice(call Call) bool {
	return slices.ContainsFunc(k.commandsDuring(call), func(c wire.Command) bool {
		return !c.Arrived.IsZero() && !call.received(c) || lacksQuorum(c.Reply)
	})
}

func lacksQuorum(reply string) bool { return strings.HasPrefix(reply, "-UNAVAILABLE NOQUORUM") }

func (k *Key) commandsDuring(call Call) (commands []wire.Command) {
	for _, c := range k.Commands {
		if c.Sent.After(call.Began) && c.Sent.Before(call.Ended) {
			commands = append(commands, c)
		}
	}
	return commands
}
