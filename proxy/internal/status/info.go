package status

import (
	"fmt"
	"slices"
	"time"

	"redlock-proxy/internal/count"
	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/redlock/health"
)

// Fields are names and values, one after the other, as INFO shows them.
type Fields []any

func (f *Fields) add(pairs ...any) { *f = append(*f, pairs...) }

// Stats are those of the section of this name that are counted here.
func (j *Journal) Stats() Fields {
	return Fields{
		"total_connections_received", j.accepted.Load(),
		"total_commands_processed", j.processed(),
		"instantaneous_ops_per_sec", j.pace.perSecond(j.processed(), time.Now()),
		"total_net_input_bytes", j.read.Load(),
		"total_net_output_bytes", j.written.Load(),
		"rejected_connections", sumOf(j.rejected[:]),
		"evicted_clients", j.cut[CutMemory].Load(),
		"expired_keys", j.majority(func(r *health.Master) int64 { return r.Expired }),
		"evicted_keys", 0,
		"keyspace_hits", j.hits.Load(),
		"keyspace_misses", j.misses.Load(),
		"total_error_replies", j.notServed.Load(),
		"acl_access_denied_auth", j.authFailures.Load(),
	}
}

// Keyspace is how many keys each database in use holds. All of them expire.
func (j *Journal) Keyspace() (f Fields) {
	for _, db := range j.cfg.Locks.Databases() {
		if keys := j.majority(func(r *health.Master) int64 { return r.Keys[db] }); keys > 0 {
			f.add(fmt.Sprint("db", db), fmt.Sprintf("keys=%d,expires=%d,avg_ttl=0", keys, keys))
		}
	}
	return f
}

// Copies returns how many servers store each acknowledged write of a lock key. Embedded masters
// count as one server, because they share a process.
func (j *Journal) Copies() int {
	if j.cfg.Locks == nil || j.cfg.EmbeddedMasters > 0 {
		return 1
	}
	q, err := j.cfg.Locks.DB(0)
	if err != nil || q == nil {
		return 1
	}
	_, need := q.Size()
	return max(need, 1)
}

// majority is the largest number that a quorum of the masters reaches.
func (j *Journal) majority(count func(*health.Master) int64) int64 {
	if j.cfg.Locks == nil {
		return 0
	}
	var counts []int64
	for _, r := range j.cfg.Locks.Report() {
		counts = append(counts, count(&r))
	}
	slices.Sort(counts)
	return counts[(len(counts)-1)/2]
}

// Redlock are the quorum, each master, and the counters of rounds, messages and operations.
func (j *Journal) Redlock() Fields {
	f := Fields{"redlock_version", j.cfg.Version}
	if locks := j.cfg.Locks; locks != nil {
		f.quorum(locks, j.Verdict())
		if m := j.cfg.Migration; m != nil {
			f.add("migration_phase", m.PhaseName())
		}
		f.stop(locks.OKToStop())
		for _, t := range engineTotals(locks, locks.Bus().Stats()) {
			f.add(t.field, t.value)
		}
	}
	f.operations(j.metrics)
	f.add("default_ttl", j.defaultTTLs.Load(), "protocol_errors", j.protocolErrors.Load(), "messages_delivered", j.delivered.Load())
	return f
}

func (f *Fields) quorum(locks Locks, v health.Verdict) {
	reports := locks.Report()
	votes := count.Func(reports, func(r *health.Master) bool { return r.Votes })
	if q, err := locks.DB(0); err == nil && q != nil {
		members, need := q.Size()
		f.add("masters", members, "quorum", need, "voting", votes)
	}
	upgrade, _ := upgradeState(locks)
	f.add("upgrade", upgrade)
	f.verdict(v)
	for i := range reports {
		f.add(fmt.Sprint("master", i), masterField(&reports[i]))
	}
}

// masterField ends with the reason, which may contain commas.
func masterField(r *health.Master) string {
	return fmt.Sprintf("name=%s,state=%s,votes=%v,queue=%d,latency_usec=%d,"+
		"restoring=%v,votes_in_seconds=%d,owed=%d,"+
		"clock_offset_usec=%d,clock_steps=%d,clock_last_step_usec=%d,server=%s,write_latency_usec=%d,reason=%s",
		r.Name, r.State, oneIf(r.Votes), r.Queue, r.Latency.Microseconds(),
		oneIf(r.Restoring), (r.VotesIn+time.Second-1)/time.Second, r.Owed,
		r.Clock.Offset.Microseconds(), r.Clock.Steps, r.Clock.LastStep.Microseconds(), OneLine(r.Server), r.WriteLatency.Microseconds(), OneLine(r.Reason))
}

// operations adds a field for each kind of lock command that was used.
func (f *Fields) operations(m *metrics) {
	for kind := range commands.Kinds {
		line, used := "", false
		for r := range results {
			n := m.operations[kind][r].Load()
			line += fmt.Sprintf(",%v=%d", r, n)
			used = used || n > 0
		}
		if used {
			f.add("op_"+kind.String(), line[1:])
		}
	}
}
