package health

import (
	"fmt"
	"time"

	"redlock-proxy/redlock/membership"
)

// Master is the present state of one master, for operators.
type Master struct {
	Name   string           // its address
	State  string           // "votes", "connecting", "down", "does not vote" or "no member"
	Reason string           // why it does not vote, or not on everything; empty if it does
	Cause  membership.Cause // of that
	// Refuses is what it says to writes that it refuses, in Redis's words; empty
	// if it takes them.
	Refuses string
	For     time.Duration // how long that has been its cause
	Votes   bool
	Server  string // name and version, empty until it was first seen
	RunID   string // the server's run_id, empty until it was first seen
	// Latency is a moving average of the time from sending a batch to its last
	// answer.
	Latency time.Duration
	// WriteLatency is how long the slowest write of a second typically takes, or 0 without
	// recent writes.
	WriteLatency time.Duration
	Queue        int // calls waiting to be sent
	// Keys are how many clients have there, by database, and Expired how many have ended
	// by themselves.
	Keys    [membership.MaxDatabases]int64
	Expired int64
	// Owed is of how many keys the master may have missed something, which it is given
	// when it is back, and OwedFor how long ago that was of the oldest.
	Owed    int
	OwedFor time.Duration
	// Restoring is true while the master is given locks that it may have lost, or
	// their end is awaited. VotesIn is then the longest that it takes until it
	// votes; 0 if that is not known.
	Restoring bool
	VotesIn   time.Duration
	Clock     Clock
	Memory    Memory // unknown without a connection, and for embedded masters
	// Failures counts calls that brought no vote, by reason: Redis's error code
	// (READONLY, OOM, …), or one of "down", "queue full", "not sent",
	// "connection lost", "not counted".
	Failures map[string]uint64
}

// Locks reports whether the master votes on new locks.
func (r *Master) Locks() bool {
	return r.Votes && r.Cause != membership.RefusesLocks && r.Cause != membership.RefusesWrites
}

// Extends reports whether it votes on extends and releases.
func (r *Master) Extends() bool { return r.Votes && r.Cause != membership.RefusesWrites }

// Clock is what is known of a master's wall clock.
type Clock struct {
	Known    bool
	Offset   time.Duration // how far it is ahead of ours, as exactly as round trips tell
	Steps    uint64        // how often it moved by more than drift allows
	LastStep time.Duration // by how much the last time
}

// Add takes in how the master is in another database.
func (r *Master) Add(db int, other *Master) {
	r.Queue += other.Queue
	r.WriteLatency = max(r.WriteLatency, other.WriteLatency)
	r.Keys[db] = other.Keys[db]
	for label, n := range other.Failures {
		r.Failures[label] += n
	}
	r.Clock.Steps = max(r.Clock.Steps, other.Clock.Steps)
	r.Restoring = r.Restoring || other.Restoring
	r.VotesIn = max(r.VotesIn, other.VotesIn)
	if r.Votes && !other.Votes && r.Reason == "" {
		r.Cause, r.Reason = other.Cause, fmt.Sprintf("not in database %d: %s", db, other.Reason)
	} else if !r.Votes && r.Cause == membership.NoMember && other.Votes {
		r.Reason = fmt.Sprintf("still a member in database %d: unless the change is running, repeat REDLOCK MASTERS REMOVE %s, or its REPLACE", db, r.Name)
	}
}
