package status

import (
	"slices"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/membership"
	"redlock-proxy/redlock/pubsub"
)

// total is a counter of the lock engine that is both an INFO field and a metric series.
type total struct {
	field, metric string
	labels        labels
	value         uint64
	help          string
}

func engineTotals(locks Locks, bus pubsub.Stats) []total {
	return slices.Concat(roundTotals(locks), registerTotals(locks), restartTotals(locks), messageTotals(bus))
}

// roundTotals sums the round counters over all databases.
func roundTotals(locks Locks) []total {
	sums := totalsOf(&redlock.Stats{})
	for _, q := range locks.Quorums() {
		for i, t := range totalsOf(&q.Stats) {
			sums[i].value += t.value
		}
	}
	return sums
}

func totalsOf(s *redlock.Stats) []total {
	const undo = "Orphaned copies of locks, by result."
	return []total{
		{"rounds", "rounds_total", nil, s.Rounds.Load(), "Rounds sent to the masters for string locks, including retries."},
		{"split_retries", "split_retries_total", nil, s.SplitRetries.Load(), "Rounds retried after a split vote."},
		{"read_retries", "read_retries_total", nil, s.ReadRetries.Load(), "Reads retried because the replies were inconclusive."},
		{"too_late", "too_late_total", nil, s.TooLate.Load(), "Grants and extends that reached a quorum too late to be valid."},
		{"late_copies", "late_copies_total", nil, s.LateCopies.Load(), "Acquires that a master answered after their deadline."},
		{"herded", "herded_total", nil, s.Coalesced.Load(), "Acquires answered from another client's round on the same key."},
		{"undone", "undo_total", labels{"result": "undone"}, s.Undone.Load(), undo},
		{"left_to_ttl", "undo_total", labels{"result": "left_to_ttl"}, s.NotOwed.Load(), undo},
		{"owed_dropped", "owed_dropped_total", nil, s.NotOwed.Load(), "Keys dropped because the repair backlog was full."},
		{"omitted_traces", "omitted_traces_total", nil, s.OmittedTraces.Load(), "Deletes that missed a master and left no lasting trace, because the limit was reached."},
		{"repairs", "repairs_total", nil, s.Repairs.Load(), "Copies of locks restored to masters that had missed them."},
	}
}

// registerTotals sums the register's counters over all databases.
func registerTotals(locks Locks) []total {
	var operations, rounds, retries uint64
	for _, db := range locks.Databases() {
		if r, err := locks.Register(db); err == nil {
			operations += r.Stats.Operations.Load()
			rounds += r.Stats.Rounds.Load()
			retries += r.Stats.Retries.Load()
		}
	}
	return []total{
		{"register_operations", "register_operations_total", nil, operations, "Operations on one group of counters or collections, including repairs."},
		{"register_rounds", "register_rounds_total", nil, rounds, "Rounds sent to the masters for those operations, including retries."},
		{"register_retries", "register_retries_total", nil, retries, "Rounds of the register that failed and were retried, usually because of another proxy."},
	}
}

func restartTotals(locks Locks) (all []total) {
	const help = "Masters that this proxy readmitted after they may have lost locks, by method."
	admitted := locks.Restorations()
	for way := membership.Persisted; way < membership.Ways; way++ {
		all = append(all, total{"restored_" + way.String(), "restorations_total", labels{"way": way.String()}, admitted[way], help})
	}
	failures, keys := locks.Resyncs()
	return append(all,
		total{"resync_failures", "resync_failures_total", nil, failures, "Resynchronisations of a master that failed and were retried."},
		total{"resync_keys", "resync_keys_total", nil, keys, "Keys copied to masters by resynchronisations."})
}

func messageTotals(s pubsub.Stats) []total {
	const published = "Published messages, by whether a quorum accepted them."
	return []total{
		{"messages_published", "messages_published_total", labels{"result": "quorum"}, s.Published, published},
		{"messages_unpublished", "messages_published_total", labels{"result": "no_quorum"}, s.Unpublished, published},
		{"messages_received", "messages_received_total", nil, s.Received, "Messages received from the masters, once per matching channel or pattern."},
		{"message_copies", "message_copies_total", nil, s.Copies, "Duplicate messages from other masters, which were dropped."},
	}
}
