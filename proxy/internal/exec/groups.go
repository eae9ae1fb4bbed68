package exec

import (
	"bytes"
	"errors"
	"sync/atomic"
	"time"

	"redlock-proxy/redlock/register"
	"redlock-proxy/resp"
	"redlock-proxy/resp/keyspace"
)

// Redisson renews all of a client's locks in one script. The register cannot change several
// groups atomically, so such a script may only read keys and set TTLs, which is harmless to
// do group by group, or twice.
//
// The script runs once, on a snapshot of each group. Its commands are then replayed on each
// group that it changed. If a group replies differently, it is left unchanged, its snapshot
// is replaced, and the script runs again.

// groups are those that a script runs on.
type groups struct {
	names   [][]byte
	errText string // for a script that does more
	tries   int
	found   []found // each belongs to its operation while that is pending
}

// found is the snapshot of a group, and what the script has made of it.
type found struct {
	value []byte
	age   time.Duration
	stale bool          // the script has not run on this snapshot
	next  []byte        // the snapshot after the last successful replay; nil before
	until time.Duration // see [register.Result.Until]
	err   error
}

var errNotOneGroup = errors.New("the script changes keys of several groups")

const (
	maxTries         = 8 // how often such a script is run
	errKeepsChanging = "NOQUORUM the key keeps changing during the read; try again"
)

// runOnAll starts the script, or sets its TTLs again if the reply is late.
func (j *job) runOnAll(r *register.Register) {
	all := j.group.all
	reads := map[int]*register.Op{}
	for i, name := range all.names {
		if all.found[i].next, all.found[i].stale = nil, true; all.tries == 0 {
			reads[i] = &register.Op{Group: name, ReadOnly: true, Run: snapshot}
		}
	}
	all.tries = 0
	j.askAll(r, reads)
}

func snapshot(value []byte, age time.Duration) register.Result {
	return register.Result{Reply: found{value: bytes.Clone(value), age: age, stale: true}}
}

// askAll runs operations whose reply is a found, by group index, and then ranOnAll.
func (j *job) askAll(r *register.Register, ops map[int]*register.Op) {
	var pending atomic.Int32
	pending.Store(int32(len(ops)) + 1)
	done := func() {
		if pending.Add(-1) == 0 {
			j.conn.scripts.run(func() { j.ranOnAll(r) })
		}
	}
	for i, op := range ops {
		op.Done = func(result register.Result, err error) {
			f, _ := result.Reply.(found)
			f.until, f.err = result.Until, err
			j.group.all.found[i] = f
			done()
		}
		r.Do(op)
	}
	done()
}

// ranOnAll finishes the command, or runs the script if a snapshot is new.
func (j *job) ranOnAll(r *register.Register) {
	g := j.group
	switch stale := g.summarize(); {
	case g.err != nil || !stale:
	case g.all.tries == maxTries:
		g.ran.Reply, g.result.Until = resp.AppendError(nil, errKeepsChanging), 0
	default:
		g.all.tries++
		var replays map[int]*register.Op
		if replays, g.err = j.runOnSnapshots(); g.err == nil {
			j.askAll(r, replays)
			return
		}
	}
	if g.err != nil {
		g.result.Until = 0 // an error promises no TTL
	}
	j.finishOne()
}

// summarize collects the results of all groups and reports whether a snapshot is new.
func (g *proposal) summarize() (stale bool) {
	g.result.Until = 0
	for i := range g.all.found {
		f := &g.all.found[i]
		if stale = stale || f.stale; f.err != nil {
			g.err = f.err
		}
		if f.next != nil && (g.result.Until == 0 || f.until < g.result.Until) {
			g.ran.Changed, g.result.Until = true, f.until
		}
	}
	return stale
}

// runOnSnapshots runs the script and returns the replays that are still to be done.
func (j *job) runOnSnapshots() (ops map[int]*register.Op, err error) {
	all := j.group.all
	keys := make([]*keyspace.Keys, len(all.found))
	replays := make([]func(*keyspace.Keys) bool, len(keys))
	for i := range keys {
		f := &all.found[i]
		if keys[i], err = keyspace.Decode(all.names[i], f.value, f.age, j.q.Grace); err != nil {
			return nil, err
		}
		replays[i], f.stale = keys[i].Record(), false
	}
	var ok bool
	if j.group.ran.Reply, ok = j.cmd.RunOnAll(keys, j.slot.Proto); !ok {
		return nil, errNotOneGroup
	}
	ops = map[int]*register.Op{}
	for i, f := range all.found {
		if !keys[i].Changed() {
			continue
		}
		if f.next = keys[i].Encode(nil); !bytes.Equal(f.next, all.found[i].next) {
			ops[i] = replayOp(j.q, all.names[i], replays[i], f)
		}
	}
	return ops, nil
}

// replayOp replies with replayed if the replay succeeds, and otherwise with a new snapshot.
func replayOp(q Quorum, group []byte, replay func(*keyspace.Keys) bool, replayed found) *register.Op {
	return &register.Op{Group: group, Run: func(value []byte, age time.Duration) register.Result {
		keys, err := keyspace.Decode(group, value, age, q.Grace)
		if err != nil || !replay(keys) {
			return snapshot(value, age)
		}
		return register.Result{Write: true, Value: keys.Encode(nil), Life: keys.Life(), TTL: keys.Given(), Reply: replayed}
	}}
}
