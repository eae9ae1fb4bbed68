package timing

import "time"

// This file has the waits for other proxies.

// RoundsEnd is how long a round of any proxy may be under way. It follows the largest timeout in
// the membership record.
func (i Intervals) RoundsEnd() time.Duration {
	if i.roundsEnd == nil {
		return i.timeout
	}
	return i.roundsEnd()
}

// TwoRounds covers a release that must first find its grant, or a round and its rollback.
func (i Intervals) TwoRounds() time.Duration { return 2 * i.RoundsEnd() }

// Straggler is how long a command that a quorum has applied gets to reach another master.
func (i Intervals) Straggler() time.Duration { return i.RoundsEnd() / 4 }

// Undecided is how long a task waits for a round to settle whether its key is held.
func (i Intervals) Undecided(latency time.Duration) time.Duration {
	return i.RoundsEnd() + min(max(i.pace, 16*latency), i.RegisterOp())
}

// IntentLease is how long a transaction may keep others waiting before they resolve it: a stall
// and its eight rounds. Only progress depends on it.
func (i Intervals) IntentLease(latency time.Duration) time.Duration {
	return i.RoundsEnd() + max(2*i.pace, 8*latency)
}

// PromiseLife is twice as long as a step with a lower ballot may be under way.
func (i Intervals) PromiseLife() time.Duration { return 2 * registerRounds * i.RoundsEnd() }

// RecordMargin is how long a record outlives its keys, and thus an older record on a slow master.
func (i Intervals) RecordMargin() time.Duration { return time.Second + i.TwoRounds() }

// NoteMargin is how long an adoption note outlives its copies: longer than any task that saw them.
func (i Intervals) NoteMargin() time.Duration { return 2 * contentionRounds * i.RoundsEnd() }

// ShortFreeze is the life of a freeze that the scrub leaves alone, because cleaning up renews it.
func (i Intervals) ShortFreeze() time.Duration { return max(20*time.Second, 2*i.PromiseLife()) }

// Dispute is how long a resync rereads an unresolved key. By then a running proxy has rolled back
// its failed attempts, and the copies of adopted locks are removed.
func (i Intervals) Dispute() time.Duration { return max(time.Second, 4*i.RoundsEnd()) }

// ResyncTakeover is how long a resync's lease may go unrenewed before another proxy takes it.
func (i Intervals) ResyncTakeover() time.Duration { return time.Second + i.TwoRounds() }

// StopQuery bounds the round trips that confirm "OK to stop", which all wait for a slow disk.
func (i Intervals) StopQuery() time.Duration { return min(5*i.RoundsEnd(), MaxStopQuery) }

// MaxStopQuery is half of Prometheus's default scrape timeout.
const MaxStopQuery = 5 * time.Second

// LastingBacklog is the age at which a repair should have finished.
func (i Intervals) LastingBacklog() time.Duration { return 2*time.Second + 5*i.RoundsEnd() }

// LongestStageLease is the [Intervals.StageLease] of any proxy.
func (i Intervals) LongestStageLease() time.Duration { return For(i.RoundsEnd()).StageLease() }

// FormatDrain is how long a command may take that began under an old record format: a register
// operation, and Redlock rounds before and after it.
func (i Intervals) FormatDrain() time.Duration { return (registerRounds + 3) * i.RoundsEnd() }

// UpgradeWait is how long a task waits for an upgrade's pause, with a wide margin.
func (i Intervals) UpgradeWait() time.Duration { return 2*time.Second + contentionRounds*i.RoundsEnd() }
