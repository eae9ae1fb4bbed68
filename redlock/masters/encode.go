package masters

import (
	_ "embed"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/dial"
)

//go:embed swap.lua
var swapOne string

//go:embed several.lua
var swapSeveral string

//go:embed leaf.lua
var swapLeaves string

var swapScript = frozenHelpers + swapLeaves + swapSeveral + swapOne

// scripts returns the scripts of a [dialect], in the order of its fields.
func scripts(quorum string) [4]string {
	return [...]string{withGrants(quorum, swapScript), withGrants(quorum, canonicalScript, frozenHelpers), withGrants(quorum, acquireScript), withGrants(quorum, registerScript)}
}

// dialect is how a server knows our scripts.
type dialect struct{ swap, canonical, acquire, register string }

// encoder turns the calls of a batch into commands. It remembers the last TTL and
// shape it spelled out, because most callers use one.
type encoder struct {
	out    []byte      // the commands
	offset clockOffset // of the master, when the batch is sent
	ppm    int64
	// patience is the op timeout: see latest.
	patience time.Duration
	end      spelled
	limit    spelled
	count    spelled
	id       spelled
	shape    string
	digits   []byte   // of the numbers of the batch
	runs     []string // see findRuns
	packed   msgpack  // see pack
}

// spelled is a number and its digits, which belong to the batch.
type spelled struct {
	n    int64
	text string
}

// begin forgets the batch before.
func (e *encoder) begin() {
	if e.out = e.out[:0]; cap(e.out) > dial.KeptBuffer {
		e.out = nil
	}
	e.digits = e.digits[:0]
	e.end.text, e.limit.text, e.count.text, e.id.text = "", "", "", ""
}

// command appends a command.
func (e *encoder) command(args ...string) { e.out = dial.AppendCommand(e.out, args...) }

// digitsOf spells n out, unless that was the last number of its kind.
func (e *encoder) digitsOf(n int64, last *spelled) string {
	if n != last.n || last.text == "" {
		start := len(e.digits)
		e.digits = strconv.AppendInt(e.digits, n, 10)
		last.n, last.text = n, share(e.digits[start:])
	}
	return last.text
}

// grant spells a grant ID out.
func (e *encoder) grant(id redlock.GrantID) string { return e.digitsOf(int64(id), &e.id) }

// isPlainAcquire reports whether the call is SET … NX: it creates an absent
// key, and nothing else.
func isPlainAcquire(c *redlock.Call) bool {
	t := c.Table
	return len(t.And) == 0 && t.Absent.Effect == redlock.Set && t.Absent.TTL != redlock.KeepTTL && t.TTLAtMost == 0 && t.ID == 0 && c.End == 0 &&
		t.Mine.Effect == redlock.Keep && t.Other.Effect == redlock.Keep && t.Wrong.Effect == redlock.Keep
}

// encode appends the one command that a call is.
func (e *encoder) encode(c *redlock.Call, d *dialect) {
	t := c.Table
	switch f := formOf(c); {
	case c.Step != nil:
		e.step(c, d)
	case len(t.And) > 0:
		e.encodeSeveral(c, d)
	case f == formNative:
		e.command("SET", share(t.Key), share(t.Absent.Value), "NX", "GET", "PXAT", e.spell(c, t.Absent.TTL))
	case f != formGeneral:
		e.combined([]*redlock.Call{c}, d)
	default:
		e.script(c, d)
	}
}

// script calls swapScript.
func (e *encoder) script(c *redlock.Call, d *dialect) {
	t := c.Table
	var shape [7]byte
	var args [16]string
	rest := args[:0]
	for i, leaf := range [...]*redlock.Leaf{&t.Absent, &t.Mine, &t.Other, &t.Wrong} {
		shape[i], rest = e.leaf(c, leaf, rest)
	}
	shape[4] = '-'
	if t.HasToken {
		shape[4] = '='
		if t.TTLAtMost > 0 {
			shape[4] = '<'
			rest = append(rest, strconv.FormatInt(t.TTLAtLeast, 10), strconv.FormatInt(t.TTLAtMost, 10))
		}
	}
	shape[5] = '-'
	if c.End != 0 {
		shape[5] = 'p'
		rest = append(rest, strconv.FormatInt(c.End, 10))
	}
	shape[6] = '-'
	if c.Bounded() {
		shape[6] = 'b'
		rest = append(rest, e.notAfter(c))
	}
	if string(shape[:]) != e.shape {
		e.shape = string(shape[:])
	}
	e.out = dial.AppendHead(e.out, '*', 7+len(rest))
	e.out = dial.AppendArgs(e.out, "EVALSHA", d.swap, "1", share(t.Key), e.shape, share(t.Token), e.grant(t.ID))
	e.out = dial.AppendArgs(e.out, rest...)
}

// latest is the latest that the master's clock can show at a moment. If all that is
// known of it took longer than an op timeout to be told, it is taken for one of those
// that it may be which show less: nothing is executed later than an op timeout behind
// the time that is meant.
func (e *encoder) latest(at time.Duration) time.Duration {
	return min(e.offset.latest(at, e.ppm), e.offset.earliest(at, e.ppm)+e.patience)
}

// leaf is one letter of the script's shape, and its arguments.
func (e *encoder) leaf(c *redlock.Call, l *redlock.Leaf, args []string) (byte, []string) {
	switch l.Effect {
	case redlock.Set:
		if l.TTL == redlock.KeepTTL {
			return 'r', append(args, share(l.Value), e.grant(l.ID))
		}
		return 's', append(args, share(l.Value), e.grant(l.ID), e.spell(c, l.TTL))
	case redlock.Expire:
		return 'e', append(args, e.spell(c, l.TTL))
	case redlock.Delete:
		return 'd', args
	}
	return 'k', args
}

// spell is when a key ends that the call gives a TTL.
func (e *encoder) spell(c *redlock.Call, ttl int64) string {
	c.Wall = e.offset.latest(c.Begun, e.ppm).Milliseconds() + 1
	return e.digitsOf(c.EndOf(ttl), &e.end)
}

// share is the bytes as a string, not copied: the tables of calls are never
// modified, and digits are only appended to while a batch lasts.
func share(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// decode reads the answer to the command of encode, without Votes.
func decode(c *redlock.Call, r dial.Reply) (a redlock.Answer) {
	switch f := formOf(c); {
	case c.Step != nil:
		return decodeStep(c.Step, r)
	case len(c.Table.And) > 0:
		return decodeSeveral(c, r)
	case f == formNative:
		return decodeSet(c, r)
	case f != formGeneral:
		decodeCombined([]*redlock.Call{c}, r, func(one redlock.Answer) { a = one })
		return a
	}
	return decodeScript(c, r)
}

// decodeSet reads the answer to SET … NX GET: nil if the key was created, else
// the string that is there. Its TTL is not asked for and reported as NoTTL.
func decodeSet(c *redlock.Call, r dial.Reply) redlock.Answer {
	switch {
	case r.Kind == '$':
		before := stateOf(r)
		return redlock.Answer{Status: redlock.Answered, Before: before, Mine: c.Table.Case(&before) == redlock.CaseMine}
	case r.Kind == 0:
		return redlock.Answer{Status: redlock.Answered, Applied: true}
	case r.IsWrongType():
		return redlock.Answer{Status: redlock.Answered, Before: redlock.State{Kind: redlock.WrongType, TTL: redlock.NoTTL}}
	}
	return refused(r)
}

// decodeScript reads the answer of swapScript.
func decodeScript(c *redlock.Call, r dial.Reply) redlock.Answer {
	fields := r.Elements()
	if len(fields) < 2 || fields[0].Kind != ':' {
		return refused(r)
	}
	code, remaining := fields[0].Int(), fields[1].Int()
	if code == 0 || len(fields) < 4 {
		return redlock.Answer{Status: redlock.Failed, Reason: redlock.ReasonTooLate}
	}
	a := redlock.Answer{Status: redlock.Answered, Applied: code%2 == 1, End: fields[2].Int()}
	switch redlock.Case(code/2 - 1) {
	case redlock.CaseAbsent:
	case redlock.CaseMine:
		a.Before, a.Mine = redlock.State{Kind: redlock.Text, Value: c.Table.Token, TTL: remaining}, true
	case redlock.CaseWrong:
		a.Before = redlock.State{Kind: redlock.WrongType, TTL: remaining}
	default:
		a.Before = redlock.State{Kind: redlock.Text, TTL: remaining}
		if len(fields) > 4 {
			a.Before.Value = []byte(fields[4].Text)
		}
	}
	a.Before.ID = parseTag(fields[3].Text).id
	return a
}

// refused is the answer for an error reply: nothing was changed. (swapScript
// reads first and then writes, without anything between that may be refused.) What
// was done is not known if it is no answer at all.
func refused(r dial.Reply) redlock.Answer {
	if !r.IsError() {
		return redlock.Answer{Status: redlock.Lost, Reason: dial.ErrOutOfStep.Error()}
	}
	return redlock.Answer{Status: redlock.Failed, Reason: dial.Sentence(strings.Clone(r.Text))}
}

// stateOf is that of a key that holds what the reply says.
func stateOf(r dial.Reply) redlock.State {
	return redlock.State{Kind: redlock.Text, Value: []byte(r.Text), TTL: redlock.NoTTL}
}
