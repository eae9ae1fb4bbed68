package commands

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/pubsub"
	"redlock-proxy/resp"
)

// plan is one run of a script over a quorum of masters: the table that it
// amounts to, and what to answer in each case.
//
// The script is run with the key absent, with a value that is not known, with
// the value that this was compared with, and with something that is not a
// string. Where such a run needs to know more, its leaf is Learn: the script is
// run again on what a quorum holds, and if it writes then, a second swap does
// it that expects exactly that.
//
// Most scripts do the same whatever their arguments are. Then the table is filled
// in from a template, without a run.
//
// A plan may be used again, and is not safe for concurrent use.
type plan struct {
	// DB is the database of the key: the script may select one.
	DB int
	// Swap is the present swap. Its slices are those of the script's
	// arguments, which must not be modified until the engine is done.
	Swap redlock.Swap
	// NoKey says that the script touches no key: there is nothing to ask of
	// masters and Resolve answers at once, without an outcome.
	NoKey bool
	// DefaultTTL says that the script gave a key no expiry somewhere, and
	// Env.DefaultTTL stands in for it.
	DefaultTTL bool

	script     *script
	keys, args [][]byte
	env        *Env
	db         int // the one the script starts in
	readOnly   bool
	now        time.Time
	seed       uint64 // see randomSeed

	replies [redlock.CaseWrong + 1]plainReply
	cause   fault.Cause // see [Command.Cause]
	tells   bool        // it publishes when it finds nothing at its keys

	queuedErrors []fault.Queued // see [Command.QueuedErrors]

	learned redlock.State // what the present swap expects, if it is not the first
	rounds  int
	spent   bool        // see [plan.note]
	expects expectation // of a transaction

	names  [][]byte        // the keys of the present swap, if they are several
	vector []redlock.State // as learned, of all of them

	lists []modelList // that the script was seen to push to

	typed     [][]byte               // see [machine.typed]
	published []Publication          // by the run that was answered last
	heard     map[pubsub.Topic]int64 // see [machine.receivers]
	listed    *listing               // see [machine.listed]

	ranLarge bool // see [Command.RanLarge]
}

// plainReply is what a run of the first table has returned in a case, if that is a
// number or nothing, and nothing was published: it need not be run again for the
// reply.
type plainReply struct {
	n     int64
	null  bool
	known bool
}

func plainReplyOf(v *lua.Value) plainReply {
	switch v.Kind {
	case lua.KindNumber:
		return plainReply{n: v.Int64(), known: true}
	case lua.KindNil:
		return plainReply{null: true, known: true}
	}
	return plainReply{}
}

// append appends the reply, which is known.
func (r plainReply) append(dst []byte, proto int) []byte {
	if r.null {
		return resp.AppendNull(dst, proto)
	}
	return resp.AppendInt(dst, r.n)
}

// maxRounds bounds how often a script is run on a state that then turns out to
// have changed. In practice the deadline of the operation ends it before.
const maxRounds = 8

const tooManyRounds = "NOQUORUM the key keeps changing under concurrent writes; nothing was changed, try again"

// plan derives the table of one run. If errText is not empty it is to be
// answered (as "-" + errText), and nothing is to be sent.
//
// The slices in keys and args are kept, and must not be modified until the
// last operation started from p is done with.
func (s *script) plan(p *plan, keys, args [][]byte, db int, readOnly bool, env *Env) (errText string) {
	*p = plan{DB: db, script: s, keys: keys, args: args, env: env, db: db, readOnly: readOnly || s.readOnly}
	if err := s.callError(len(keys) + len(args)); err != nil {
		return p.fail(err)
	}
	if s.template != nil && s.template.fill(p) {
		return ""
	}
	if s.typed != nil && s.typed.fill(p) {
		return p.fail(s.typed.err)
	}
	m := p.machine()
	defer p.done(m)
	if p.first(m, p.derive) != nil {
		return refusedText(m.Refusal)
	}
	return ""
}

// maxInputs is how many keys and arguments a script may be called with.
const maxInputs = 8 << 10

// MayLearn says that a second round may follow.
func (p *plan) MayLearn() bool {
	s := &p.Swap
	return s.Absent.Effect == redlock.Learn || s.Mine.Effect == redlock.Learn ||
		s.Other.Effect == redlock.Learn || s.Wrong.Effect == redlock.Learn
}

// machine takes a machine for the runs of p.
func (p *plan) machine() *machine {
	m := p.script.machines.Get().(*machine)
	m.env, m.now, m.heard, m.listed = p.env, p.now, p.heard, p.listed
	m.model.lists, m.Seed = p.lists, p.randomSeed()
	return m
}

// randomSeed seeds math.random. A command's script is run several times, and the
// run that replies must draw the same numbers as the run that wrote.
func (p *plan) randomSeed() uint64 {
	if p.seed == 0 {
		p.seed = rand.Uint64() | 1<<63
	}
	return p.seed
}

// done gives the machine back.
func (p *plan) done(m *machine) {
	p.now, p.heard, p.listed, p.published, p.typed = m.now, m.heard, m.listed, m.said, m.typed
	p.lists, p.cause, p.queuedErrors = m.model.lists, m.Cause, m.repliedErrors
	p.ranLarge = p.ranLarge || m.large != nil
	m.release(p.script.machines)
}

// run runs the script once. Its result is a reply only if err is nil or lua.ErrThrown.
func (p *plan) run(m *machine, assume premise) (lua.Value, error) {
	v, err := lua.Value{}, errList
	for err == errList { // not more often than maxScriptLists in all runs together
		m.model.db, m.readOnly = p.db, p.readOnly
		v, err = m.run(p.script, p.keys, p.args, assume)
	}
	if err != nil && err != lua.ErrThrown {
		return v, err
	}
	if bad := p.script.watchesNoList(m); bad != nil {
		return v, bad
	}
	if !p.script.returnsOneValue(&v) {
		if bad := m.measure(&v); bad != nil {
			return v, bad
		}
	}
	if bad := m.noLastingList(); bad != nil {
		return v, bad
	}
	return v, cmp.Or(m.needsRegisterToStore(), err)
}

// assumed is what a run assumes in a case of the first table. TTLs are not known.
func (p *plan) assumed(c redlock.Case) premise {
	switch c {
	case redlock.CaseMine:
		return premise{state: redlock.State{Kind: redlock.Text, Value: p.Swap.Token, TTL: unknownTTL}}
	case redlock.CaseOther:
		return premise{state: anyText, unknown: true}
	case redlock.CaseWrong:
		return premise{state: redlock.State{Kind: redlock.WrongType, TTL: unknownTTL}, unknown: true}
	}
	return premise{}
}

// first derives the first swap, and again if that shows that the script pushes
// to a key: what was found before may have taken it for a string.
func (p *plan) first(m *machine, derive func(*machine) error) error {
	for {
		lists := len(m.model.lists)
		err := derive(m)
		if len(m.model.lists) == lists {
			return err
		}
		p.Swap, p.NoKey, p.DefaultTTL, p.names = redlock.Swap{}, false, false, nil
		p.replies = [len(p.replies)]plainReply{}
	}
}

// derive fills the table. An error is lua.ErrRefused.
func (p *plan) derive(m *machine) error {
	s := &p.Swap
	if err := p.guess(m, redlock.CaseAbsent); err != nil {
		return err
	}
	if p.NoKey = len(m.model.keys) == 0; p.NoKey {
		return m.onlyLists()
	}
	// Up to here no run knows anything of the key, so all touch the same one.
	s.Key, p.DB = m.model.keys[0].key, m.model.keys[0].db
	needsString := m.model.needsString && len(m.model.lists) == 0 // a list might be left to stay
	for _, c := range [...]redlock.Case{redlock.CaseOther, redlock.CaseMine, redlock.CaseWrong} {
		if len(m.model.keys) > 1 {
			return p.deriveSeveral(m)
		}
		if c == redlock.CaseMine && !p.compared(m) || c == redlock.CaseWrong && needsString {
			continue
		}
		if err := p.guess(m, c); err != nil {
			return err
		}
	}
	if len(m.model.keys) > 1 {
		return p.deriveSeveral(m)
	}
	return nil
}

// compared makes a token of what the unknown value was compared with by the
// last run, if it was.
func (p *plan) compared(m *machine) bool {
	n := len(m.model.candidates)
	if n == 0 {
		return false
	}
	p.Swap.Token, p.Swap.HasToken = m.model.candidates[0], true
	if n > 1 { // the others are among the other values
		p.Swap.Other = redlock.Leaf{Effect: redlock.Learn}
	}
	return true
}

// guess fills the leaf of a case by a run.
func (p *plan) guess(m *machine, c redlock.Case) error {
	leaf := p.Swap.Leaf(c)
	v, err := p.run(m, p.assumed(c))
	if err == lua.ErrUnknown {
		*leaf = redlock.Leaf{Effect: redlock.Learn}
		return nil
	}
	if err == nil && len(m.published) == 0 && !slices.ContainsFunc(m.model.lists, func(k modelList) bool { return k.filled() }) {
		p.replies[c] = plainReplyOf(&v)
	}
	p.tells = p.tells || c == redlock.CaseAbsent && len(m.published) > 0
	if err == nil || err == lua.ErrThrown {
		*leaf, err = p.effect(m)
	}
	return err
}

// effect is what the last run did to the key.
func (p *plan) effect(m *machine) (redlock.Leaf, error) {
	if len(m.model.keys) == 0 {
		return redlock.Leaf{}, nil
	}
	leaf, usedDefault, err := m.model.keys[0].effect(m)
	p.DefaultTTL = p.DefaultTTL || usedDefault
	return leaf, err
}

// Resolve is called with the outcome of the present swap; out may be nil if
// p.NoKey. Either it appends the reply, in RESP2 or RESP3 (proto is 2 or 3), or
// it fills again and returns true: that swap, now p.Swap, is to be started and
// Resolve called with its outcome.
func (p *plan) Resolve(dst []byte, proto int, out *redlock.Outcome, again *redlock.Swap) ([]byte, bool) {
	p.note(out)
	if r := p.remembered(out); r.known {
		p.published = nil
		return r.append(dst, proto), false
	}
	m := p.machine()
	defer p.done(m)
	switch {
	case p.NoKey:
		return p.answer(m, dst, proto, premise{}), false
	case out.Err != nil:
		return m.appendUndecided(dst, fault.Undecided(out.Err).Text), false
	case p.script.watches():
		return p.resolveWatched(m, dst, proto, out, again)
	case p.spent && out.Case != redlock.CaseMine:
		return m.appendUndecided(dst, doneTooLate), false
	case len(p.names) > 0:
		return p.resolveSeveral(m, dst, proto, out, again)
	case p.Swap.Leaf(out.Case).Effect == redlock.Learn:
		return p.learn(m, dst, proto, out, again)
	case p.rounds > 0:
		return p.answer(m, dst, proto, premise{state: p.learned}), false
	}
	return p.answer(m, dst, proto, p.assumed(out.Case)), false
}

// alike reports whether the reply is the same for an absent key and for somebody
// else's, see [redlock.Swap.Alike].
func (p *plan) alike() bool {
	s, r := &p.Swap, p.replies[redlock.CaseAbsent]
	return r.known && r == p.replies[redlock.CaseOther] && s.Absent.Effect != redlock.Learn && s.Other.Effect != redlock.Learn
}

// remembered is what the run that made the table has returned in the case of the
// outcome, if that is the reply.
func (p *plan) remembered(out *redlock.Outcome) (r plainReply) {
	switch {
	case p.NoKey, out.Err != nil, p.rounds > 0, len(p.names) > 0, p.script.watches(), p.spent && out.Case != redlock.CaseMine:
		return r
	case p.Swap.Leaf(out.Case).Effect == redlock.Learn:
		return r
	}
	return p.replies[out.Case]
}

// doneTooLate is the reply where a swap changed what it expects, was too late to
// be promised, and found its own traces when it was tried again.
const doneTooLate = "NOQUORUM too slow: the write was applied, but its validity cannot be guaranteed; check master latency or raise --op-timeout to 5s or more"

// note remembers that the swap changed what it expects.
func (p *plan) note(out *redlock.Outcome) {
	if out == nil || !out.Applied || out.Case != redlock.CaseMine {
		return
	}
	changes := func(l *redlock.Leaf) bool { return l.Effect == redlock.Set || l.Effect == redlock.Delete }
	s := &p.Swap
	p.spent = p.spent || changes(&s.Mine) || s.TTLAtMost != 0
	for i := range s.And {
		p.spent = p.spent || changes(&s.And[i].Mine) || s.And[i].TTLAtMost != 0
	}
}

// answer appends what the script returns in a state.
func (p *plan) answer(m *machine, dst []byte, proto int, assume premise) []byte {
	v, err := p.run(m, assume)
	return m.appendResult(dst, proto, p.script, &v, err)
}

// learn runs the script on what a quorum holds.
func (p *plan) learn(m *machine, dst []byte, proto int, out *redlock.Outcome, again *redlock.Swap) ([]byte, bool) {
	state := out.State
	if out.Case == redlock.CaseMine && state.Value == nil {
		state.Value = p.Swap.Token // implied
	}
	v, err := p.run(m, premise{state: state})
	if err != nil && err != lua.ErrThrown {
		return m.appendResult(dst, proto, p.script, &v, err), false
	}
	if len(m.model.keys) > 1 {
		p.names = append(p.names, p.Swap.Key)
		return p.lookAtAll(m, dst, again)
	}
	leaf, bad := p.effect(m)
	if bad != nil || leaf.Effect == redlock.Keep {
		return m.appendResult(dst, proto, p.script, &v, cmp.Or(bad, err)), false
	}
	p.expect(state, leaf, m.model.keys[0].asked)
	p.Swap.Shows = mayShowValue(&v)
	return p.nextRound(m, dst, again)
}

// nextRound asks for the present swap, unless there have been too many.
func (p *plan) nextRound(m *machine, dst []byte, again *redlock.Swap) ([]byte, bool) {
	if p.rounds++; p.rounds > maxRounds {
		return m.appendUndecided(dst, tooManyRounds), false
	}
	*again = p.Swap
	return dst, true
}

// mayShowValue reports whether the reply of a run can contain a value that it read.
func mayShowValue(v *lua.Value) bool {
	if v.Kind != lua.KindTable {
		return v.Kind == lua.KindString
	}
	return len(v.Table.Items()) > 0 || hasTypedValue(v.Table)
}

// expect makes the present swap one that applies leaf to exactly a state, and
// if it was asked for its TTL, to nothing that lives longer.
func (p *plan) expect(state redlock.State, leaf redlock.Leaf, askedTTL bool) {
	look := redlock.Leaf{Effect: redlock.Learn}
	s := redlock.Swap{Key: p.Swap.Key, Absent: look, Mine: look, Other: look, Wrong: look}
	if state.Kind == redlock.Text {
		s.Token, s.HasToken, s.ID = state.Value, true, state.ID
	}
	*s.Leaf(s.Case(&state)) = leaf
	if askedTTL {
		s.TTLAtMost = state.Longest
	}
	p.Swap, p.learned = s, state
}
