package masters

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"redlock-proxy/internal/testenv"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/masters/internal/replica"
)

// TestTracesLikeRealRedis applies the same random calls to the scripts and to traceModel.
func TestTracesLikeRealRedis(t *testing.T) {
	t.Parallel()
	w := traceTwins{Rand: testenv.Rand(t), traceServer: startTraceServer(t), kinds: map[redlock.TraceKind]int{}}
	for range 60 {
		w.reset()
		w.store, w.model = newStore(), newRangeModel()
		w.ranges = []int{1, 2, 8, 128}[w.IntN(4)]
		for range 100 {
			w.step()
		}
	}
	for _, kind := range []redlock.TraceKind{redlock.TraceRemoved, redlock.TracePassed, redlock.TraceGiven, redlock.TraceLent, redlock.TraceWon} {
		if w.kinds[kind] == 0 {
			t.Errorf("no delete has met a trace of kind %c", kind)
		}
	}
}

// traceTwins are a real server and a model that get the same calls.
type traceTwins struct {
	*rand.Rand
	*traceServer
	store  *store
	model  *rangeModel
	ranges int                       // over which the grants are spread
	kinds  map[redlock.TraceKind]int // of the traces that deletes have returned
}

// hotKeys is the number of keys that get single calls. A batch begins with them.
const hotKeys = 3

func (w *traceTwins) step() {
	switch key := w.IntN(hotKeys); w.IntN(14) {
	case 0:
		w.setTime(w.now + []int64{1, 1500, 2999, 3000, 3000, 6000, 20_000, 45_000, hourMillis / 2}[w.IntN(9)])
	case 1, 2:
		doAll(w.t, w.testClient, w.plant(key)...)
	case 3:
		w.compare(w.randomBatch()...)
	case 4:
		w.compare(w.randomCopy(key))
	case 5, 6:
		op := []redlock.TraceOp{redlock.GiveTrace, redlock.GiveTrace, redlock.GiveTrace, redlock.ConfirmTrace}[w.IntN(4)]
		w.compare(traceOnly(keyName(key), w.randomID(key), op, w.randomTracer()))
	case 7, 8:
		c := w.randomDelete(key)
		c.Table.TTLAtMost = 15 * dayMillis // this needs swap.lua
		w.compare(c)
	case 9, 10:
		w.compare(w.randomSeveral())
	default:
		w.compare(w.randomDelete(key))
	}
}

func keyName(key int) string { return fmt.Sprint("key\x00\r\n", key) }

// randomID returns one of a key's two grant IDs. Keys share them, as the locks of a busy proxy do.
func (w *traceTwins) randomID(key int) redlock.GrantID {
	return redlock.GrantID(1<<62 + key%w.ranges*rangeSize + w.IntN(5)/4*64)
}

func (w *traceTwins) randomTracer() redlock.Tracer {
	deleters := []redlock.Deleter{1, 1<<55 | 7, 1<<56 - 1}
	lifetimes := []time.Duration{0, 0, 0, 13 * time.Second, redlock.BriefTrace, redlock.LongTrace}
	return redlock.Tracer{Deleter: deleters[w.IntN(3)], Heir: deleters[w.IntN(3)], Lasts: lifetimes[w.IntN(6)]}
}

func (w *traceTwins) randomDeadline() time.Duration {
	if w.IntN(12) == 0 {
		return -time.Minute
	}
	return timely
}

func (w *traceTwins) randomDelete(key int) *redlock.Call {
	c := tracedDelete(keyName(key), w.randomID(key), []redlock.TraceOp{redlock.LeaveTrace, redlock.AskTrace}[w.IntN(2)], w.randomTracer())
	c.Deadline = w.randomDeadline()
	return c
}

// randomSeveral returns a release of two or three keys. It deletes one of them, and each other key
// is deleted too, or must be held, or must be absent.
func (w *traceTwins) randomSeveral() *redlock.Call {
	keys := w.Perm(hotKeys)[w.IntN(2):]
	c, deleted := w.randomDelete(keys[0]), w.IntN(len(keys))
	var parts []redlock.Part
	for i, key := range keys {
		p := w.randomDelete(key).Table.Part(0)
		switch role := w.IntN(4); {
		case i == deleted, role == 0:
		case role == 1:
			p.TTLAtMost = 15 * dayMillis
		case role == 2:
			p.Mine.Effect = redlock.Keep
		default:
			p = redlock.Part{Key: p.Key}
		}
		if p.HasToken && w.IntN(2) == 0 {
			doAll(w.t, w.testClient, w.plantLock(keyName(key), entry{value: p.Token, id: p.ID, expiry: w.now + 10*dayMillis})...)
		}
		parts = append(parts, p)
	}
	p, look := parts[0], redlock.Leaf{Effect: redlock.Learn}
	c.Table = &redlock.Swap{
		Key: p.Key, Token: p.Token, HasToken: p.HasToken, ID: p.ID, TTLAtMost: p.TTLAtMost, Mine: p.Mine, Other: look, Wrong: look, And: parts[1:],
	}
	return c
}

// randomCopy returns the call of a repair.
func (w *traceTwins) randomCopy(key int) *redlock.Call {
	leaf := redlock.Leaf{Effect: redlock.Set, Value: []byte("token"), TTL: 10 * dayMillis, ID: w.randomID(key)}
	table := &redlock.Swap{Key: []byte(keyName(key)), Absent: leaf}
	return &redlock.Call{Table: table, TraceOp: redlock.HeedTrace, Probation: 60_000, Deadline: w.randomDeadline()}
}

// randomBatch prepares the keys of a batch of deletes. Half of the batches find what they expect,
// which takes the script's fast path unless a range is marked.
func (w *traceTwins) randomBatch() (calls []*redlock.Call) {
	var commands [][]string
	ordinary := w.IntN(2) == 0
	for key := range []int{1, 2, 5, 1 + w.IntN(combineMost), combineMost}[w.IntN(5)] {
		c := w.randomDelete(key)
		switch {
		case ordinary:
			c.Deadline = timely
			commands = append(commands, w.plantLock(keyName(key), entry{value: c.Table.Token, id: c.Table.ID, expiry: w.now + 10*dayMillis})...)
		case w.IntN(2) == 0:
			commands = append(commands, w.plant(key)...)
		}
		calls = append(calls, c)
	}
	if commands != nil {
		doAll(w.t, w.testClient, commands...)
	}
	return calls
}

// plant gives a key of the store a random state, and returns the commands that do so on the server.
func (w *traceTwins) plant(key int) [][]string {
	name := keyName(key)
	lock := entry{value: []byte("token"), id: w.randomID(key), expiry: w.now + (1+w.Int64N(2))*10*dayMillis}
	switch w.IntN(8) {
	case 0:
		lock.value = []byte("other")
	case 1:
		lock.id = 0
	}
	remove := []string{"DEL", name, codec.CompanionKey(oddQuorum, name)}
	switch w.IntN(8) {
	case 0:
		delete(w.store.entries, name)
		return [][]string{remove}
	case 1:
		w.store.entries[name] = entry{kind: redlock.WrongType}
		return [][]string{remove, {"RPUSH", name, "x"}}
	case 2, 3:
		w.store.entries[name] = entry{kind: redlock.WrongType, record: replica.BareFreeze, frozen: &lock}
		return [][]string{remove, {"HSET", name, "promised", replica.BareFreeze.Promised.String(),
			"copy", string(lock.value), "tag", fmt.Sprint(lock.id), "ends", fmt.Sprint(lock.expiry)}}
	}
	return w.plantLock(name, lock)
}

func (w *traceTwins) plantLock(name string, lock entry) [][]string {
	lock.kind = redlock.Text
	w.store.entries[name] = lock
	remove := []string{"DEL", name, codec.CompanionKey(oddQuorum, name)}
	return append([][]string{remove}, lockCommands(name, string(lock.value), lock.id, lock.expiry)...)
}

// traceOutcome is the part of an answer that decides a race.
type traceOutcome struct {
	late, applied bool
	kind          redlock.Kind
	trace         redlock.Trace
}

func (w *traceTwins) compare(calls ...*redlock.Call) {
	w.t.Helper()
	answers := w.run(calls...)
	w.model.beginScript()
	for i, c := range calls {
		a, want := answers[i], traceOutcome{late: c.Deadline < 0}
		got := traceOutcome{a.Reason == redlock.ReasonTooLate, a.Applied, a.Before.Kind, a.Trace}
		if !want.late {
			v, trace := w.model.apply(w.now, c, w.store)
			want = traceOutcome{false, v.applied, v.before.Kind, trace}
		}
		if c.TraceOp == redlock.HeedTrace { // any of the recent traces may be the reason of a refusal
			got.trace, want.trace = min(got.trace, 1), min(want.trace, 1)
		}
		if got != want || !got.late && a.Status != redlock.Answered {
			w.t.Fatalf("call %d of %d at %d, operation %d of %x on %+v:\n got %+v (%x) %s\nwant %+v (%x)\nthe model has %+v", i, len(calls), w.now,
				c.TraceOp, c.Tracer, c.Table, got, got.trace, a.Reason, want, want.trace, w.model.traces[codec.TraceName(c)])
		}
		w.kinds[got.trace.Kind()]++
	}
}

// rangeSize is the number of consecutive grant IDs that share their logs.
const rangeSize = 4096

// rangeModel adds to traceModel the two things that a server shares within a range of grant IDs:
// the mark, and the expiry of a lasting log.
type rangeModel struct {
	traces   traceModel
	marks    map[redlock.GrantID]int64 // the expiry of each range's mark
	newMarks map[redlock.GrantID]int64 // those that the running script has written, and does not see
	logs     map[lastingLogName]*lastingLog
}

type lastingLogName struct {
	ofRange redlock.GrantID
	long    bool
}

type lastingLog struct {
	end     int64
	entries []traceIndex
}

// traceIndex is the position of a trace in a traceModel.
type traceIndex struct {
	name uint64
	at   int
}

func newRangeModel() *rangeModel {
	return &rangeModel{traceModel{}, map[redlock.GrantID]int64{}, map[redlock.GrantID]int64{}, map[lastingLogName]*lastingLog{}}
}

func (m *rangeModel) beginScript() {
	for ofRange, end := range m.newMarks {
		m.marks[ofRange] = max(m.marks[ofRange], end)
	}
}

func (m *rangeModel) apply(now int64, c *redlock.Call, s *store) (verdict, redlock.Trace) {
	_, id := c.TracedGrant()
	name, ofRange := codec.TraceName(c), id/rangeSize
	before, visible := m.traces[name], 0
	v, trace := m.traces.apply(now, c, func(c *redlock.Call) verdict {
		v := s.apply(now, c)
		if v.applied && c.Tracer != nil {
			m.traces[name] = viewOfRemoval(before, now < m.marks[ofRange], c.Tracer.Deleter)
		}
		visible = len(m.traces[name])
		return v
	})
	m.traces[name] = slices.Concat(before, m.traces[name][visible:])
	if len(m.traces[name]) == len(before) {
		return v, trace
	}
	if added := m.traces[name][len(before)]; added.trace.Kind() == redlock.TracePassed && added.trace.By() != 0 {
		m.newMarks[ofRange] = max(m.newMarks[ofRange], added.end)
	}
	if lasts := c.Tracer.Lasts; lasts > 0 {
		m.share(now, lastingLogName{ofRange, lasts >= redlock.LongTrace}, traceIndex{name, len(before)}, now+lasts.Milliseconds())
	}
	return v, trace
}

// viewOfRemoval returns traces with which the model treats the removal of a copy as its range's mark
// demands. Without a mark, the server reads none. A deleter's own TracePassed is only a mark.
func viewOfRemoval(traces []storedTrace, marked bool, by redlock.Deleter) []storedTrace {
	if !marked {
		return nil
	}
	mark := storedTrace{trace: redlock.TraceOf(redlock.TracePassed, by), end: redlock.Forever}
	return append([]storedTrace{mark}, traces...)
}

// share adds a trace to a lasting log, whose traces all stay until the last of them ends.
func (m *rangeModel) share(now int64, name lastingLogName, added traceIndex, end int64) {
	log := m.logs[name]
	if log == nil || log.end <= now {
		log = &lastingLog{}
		m.logs[name] = log
	}
	log.end, log.entries = max(log.end, end), append(log.entries, added)
	for _, e := range log.entries {
		x := &m.traces[e.name][e.at]
		x.end = max(x.end, log.end)
	}
}
