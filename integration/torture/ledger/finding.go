package ledger

import (
	"fmt"
	"slices"
	"time"
)

// Kind classifies a finding.
type Kind string

// The kinds of finding.
const (
	Error  Kind = "errors" // an error reply, a closed connection, or no reply
	Lost   Kind = "lost"   // a lock vanished during its lease, or its renewals failed until it ended
	Stuck  Kind = "stuck"  // the next client could not take a released lock
	Wrong  Kind = "wrong"  // another reply that Redis cannot give
	Second Kind = "second" // a grant during another holder's lease
	Slow   Kind = "slow"   // a reply took more than half a lease
	Asleep Kind = "asleep" // a connected waiter was not woken although its lock was free
)

// Kinds lists the kinds in the order of a report.
var Kinds = []Kind{Error, Lost, Stuck, Wrong, Second, Slow, Asleep}

// Descriptions of wrong replies in a race.
const (
	NoWinner        = "nobody wins the race"
	WinnerNotShown  = "a read after the acquire does not show the winner"
	NotLinearizable = "the history is not linearizable"
)

// Finding is a failure that a client noticed. Unlike a [Violation], it does not end the run,
// because its cause may turn out to be an expected failure.
type Finding struct {
	Kind Kind
	Key  string
	What string
	Op   Op // the command that revealed it
}

func (f Finding) String() string {
	if f.Op == (Op{}) {
		return f.What
	}
	return fmt.Sprintf("%s: %s at %s → %s", f.What, f.Op.Command, clock(f.Op.Sent), f.Op.Reply)
}

// Write is a write command that a master executed. Its result is not known.
type Write struct {
	At   time.Duration
	Args []string
}

// Outage is a time in which a master was out of service for at least one proxy.
type Outage struct {
	Master   int
	From, To time.Duration
}

// Death is the moment at which a proxy was killed.
type Death struct {
	Proxy int
	At    time.Duration
}

// Timeline is what happened to the servers.
type Timeline struct {
	Outages       []Outage
	FailedProxies []int // killed or paused
	Deaths        []Death
	ClientCuts    []ClientCut
}

// ClientCut is a time in which the network held back what clients sent to a proxy.
type ClientCut struct {
	Proxy    int
	From, To time.Duration
}

// Find records a finding.
func (l *Ledger) Find(kind Kind, name string, op Op, what string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.findings = append(l.findings, Finding{kind, name, what, op})
}

// Findings returns all findings so far.
func (l *Ledger) Findings() []Finding {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.findings)
}
