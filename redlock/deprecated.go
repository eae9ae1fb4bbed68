package redlock

import (
	"redlock-proxy/redlock/dial"
	"redlock-proxy/redlock/glob"
	"redlock-proxy/redlock/health"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/redlock/pubsub"
)

// This file keeps the names of release 9b7504e. CHANGELOG.md lists those that
// could not be kept.

// Bus carries messages between proxies.
//
// Deprecated: Use [pubsub.Bus].
type Bus = pubsub.Bus

// BusStats counts messages.
//
// Deprecated: Use [pubsub.Stats].
type BusStats = pubsub.Stats

// Message is a published message.
//
// Deprecated: Use [pubsub.Message].
type Message = pubsub.Message

// PublishError reports that a message reached no quorum.
//
// Deprecated: Use [pubsub.Error].
type PublishError = pubsub.Error

// Subscription is a subscription to a topic.
//
// Deprecated: Use [pubsub.Subscription].
type Subscription = pubsub.Subscription

// Topic is a channel or a pattern.
//
// Deprecated: Use [pubsub.Topic].
type Topic = pubsub.Topic

// MasterAddr is the address and credentials of a master.
//
// Deprecated: Use [dial.Addr].
type MasterAddr = dial.Addr

// MasterClock describes a master's clock.
//
// Deprecated: Use [health.Clock].
type MasterClock = health.Clock

// MasterReport is the state of a master.
//
// Deprecated: Use [health.Master].
type MasterReport = health.Master

// Way is how a master was readmitted.
//
// Deprecated: Use [membership.Way].
type Way = membership.Way

// The values of [Way].
//
// Deprecated: Use the same names in package [membership].
const (
	Persisted      = membership.Persisted
	Resynchronised = membership.Resynchronised
	Outwaited      = membership.Outwaited
	ByOperator     = membership.ByOperator
	Ways           = membership.Ways
)

// OwnKeys is the prefix of the proxy's own keys.
//
// Deprecated: Use [membership.OwnKeys].
const OwnKeys = membership.OwnKeys

// NewBus returns an in-process bus.
//
// Deprecated: Use [pubsub.Local].
func NewBus() *Bus { return pubsub.Local() }

// MatchGlob reports whether s matches a KEYS pattern.
//
// Deprecated: Use [glob.Match].
func MatchGlob(pattern, s string) bool { return glob.Match(pattern, s) }

// Restorations counts readmitted masters.
//
// Deprecated: Use the methods Restorations and Resyncs of masters.Cluster.
type Restorations struct {
	Admitted [Ways]uint64
	Failed   uint64
	Keys     uint64
}

// Window is a closed interval of expiry times, in milliseconds on a master's clock.
//
// Deprecated: Expiry times are exact now. Use [Call.End] and [Answer.End].
type Window struct{ From, To int64 }

// Held is what a master saw at an additional key of a [Swap].
//
// Deprecated: Use [State], the element type of [Answer.And].
type Held struct {
	Before State
	Given  int64
	Expiry Window
}

// Returned has no effect.
//
// Deprecated: The quorum detects through [Master.Down] that a master is back, and repairs it.
func (q *Quorum) Returned(Master) {}
