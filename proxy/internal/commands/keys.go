package commands

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"sync/atomic"

	"redlock-proxy/internal/catalog"
	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/resp"
)

// What is no plain lock is kept as the keys of a group, see package keyspace. A command
// that was parsed can be run on them instead of being asked of a quorum, any number of
// times.

// NeedsKeys reports whether only that serves the command: what Parse, or Reply, has
// refused is to be run by RunOn then.
func (c *Command) NeedsKeys() bool { return c.typed || c.plan.typed != nil }

// Transacts returns a flag that all calls of a script share, or nil for another command. The
// caller sets it once the script has written to several groups.
func (c *Command) Transacts() *atomic.Bool {
	if !c.isAlone() || c.plan.script == nil {
		return nil
	}
	return &c.plan.script.transacts
}

// spare keeps the first swaps away from what is no string.
func (c *Command) spare() {
	for i := range c.Swaps {
		c.env.spare(&c.Swaps[i])
	}
}

func (e *Env) spare(s *redlock.Swap) {
	if e.Groups && s != nil && s.Wrong.Effect >= redlock.Set {
		s.Wrong = redlock.Leaf{}
	}
}

// Counts reports whether the command sets, where there was nothing, a number that stays,
// or that others are told of: a counter, a semaphore, a latch. Who then adds to it finds a
// plain lock, to which nothing can be added, unless this command runs on keys, too.
func (c *Command) Counts() bool {
	for i := range c.Swaps {
		s := &c.Swaps[i]
		acquires := s.Other.Effect == redlock.Keep || len(s.And) > 0 && kindOf(s) == KindAcquire
		stays := c.DefaultTTL && !acquires || c.isScript && c.plan.tells
		if s.Absent.Effect != redlock.Set || !stays {
			continue
		}
		if _, ok := keyspace.ParseInt(s.Absent.Value); ok {
			return true
		}
	}
	return false
}

// IsElsewhere reports whether a key that masters do not have may be among others: with a
// hash tag it is kept under that name.
func IsElsewhere(key []byte) bool { return len(keyspace.Group(key)) != len(key) }

// Signals are the lists that a script pushes to, to wake up who waits for its lock.
func (c *Command) Signals() (keys [][]byte) {
	if !c.isScript {
		return nil
	}
	for i := range c.plan.lists {
		keys = append(keys, c.plan.lists[i].key)
	}
	return keys
}

// Signaled are those of [Command.Signals] that the script pushed to, given the outcome of the
// last [Command.Reply].
func (c *Command) Signaled() (keys [][]byte) {
	for i := 0; c.isScript && i < len(c.plan.lists); i++ {
		if k := &c.plan.lists[i]; k.signaled {
			keys = append(keys, k.key)
		}
	}
	return keys
}

// OnlyLooks reports whether the command certainly changes nothing.
func (c *Command) OnlyLooks() bool {
	return !slices.ContainsFunc(c.commands(), func(args [][]byte) bool { return descriptor.Named(args[0]).Does(descriptor.Writes) })
}

// Ran is what a command did to the keys of its group.
type Ran struct {
	Reply        []byte
	Cause        fault.Cause    // of an error reply
	QueuedErrors []fault.Queued // inside the reply to a transaction
	Changed      bool           // the keys are to be stored
	Published    []Publication  // to be sent when they are
	Pushed       [][]byte       // see [keyspace.Keys.Pushed]
	Over         int64          // of what it wanted to change, and could not; see [keyspace.Keys.Over]
}

const (
	maxScriptGroups = 1024 // of a script that only reads keys and sets TTLs
	stepsPerGroup   = 100  // that such a script gets on top of the usual budget
)

// Group returns what all keys of the command are kept under; it is empty if it has none.
// ok is false if they are in several groups, or one is reserved.
func (c *Command) Group() (group []byte, ok bool) {
	keys, errText := c.Touches()
	for i, key := range keys {
		switch {
		case i == 0:
			group = keyspace.Group(key)
		case !bytes.Equal(keyspace.Group(key), group):
			return nil, false
		}
	}
	return group, errText == ""
}

// Touches returns the keys that the command is expected to use, some perhaps twice, or the
// error for a reserved one.
func (c *Command) Touches() (keys [][]byte, errText string) {
	keys = slices.Clip(c.plan.typed) // by which a script that was given no keys is known
	for _, args := range c.commands() {
		if named := keysOf(args); len(named) > 0 && !c.derivesKeys(named) {
			keys = append(keys, named...)
		}
	}
	for i := range c.watched {
		keys = append(keys, c.watched[i].Key)
	}
	if len(keys) == 0 && len(c.Swaps) > 0 {
		keys = append(keys, c.Swaps[0].Key)
	}
	if slices.ContainsFunc(keys, c.env.reserves) {
		return nil, c.env.reservedText()
	}
	return keys, ""
}

// derivesKeys reports whether a script works on a group that none of its KEYS is in.
// MediaWiki passes the lock mode and the real key together as one element of KEYS.
func (c *Command) derivesKeys(named [][]byte) bool {
	if len(c.plan.typed) == 0 || !c.isAlone() {
		return false
	}
	group := keyspace.Group(c.plan.typed[0])
	return !slices.ContainsFunc(named, func(key []byte) bool { return bytes.Equal(keyspace.Group(key), group) })
}

// Name is that of the command, in lower case; it is empty for a transaction.
func (c *Command) Name() string {
	if len(c.args) == 0 {
		return ""
	}
	return strings.ToLower(string(c.args[0]))
}

// Keys are the keys that the command names.
func (c *Command) Keys() (keys [][]byte) {
	for _, args := range c.commands() {
		keys = append(keys, keysOf(args)...)
	}
	return keys
}

// keysOf are the arguments of a command that are keys.
func keysOf(args [][]byte) [][]byte {
	if d := descriptor.Named(args[0]); d.Does(descriptor.Script) {
		return d.Keys.CountedIn(args)
	}
	return keyspace.KeysOf(args)
}

// commands are what was parsed: one command, or those of a transaction.
func (c *Command) commands() [][][]byte {
	if c.args == nil {
		return c.queue
	}
	return [][][]byte{c.args}
}

// RunOn runs the command on keys that have a [keyspace.Scope], and replies in RESP2 or RESP3: proto
// is 2 or 3. It may be called while nothing else is done with c.
func (c *Command) RunOn(keys *keyspace.Keys, proto int) (r Ran) {
	m := c.env.Scripts.machines.Get().(*machine)
	defer m.release(&c.env.Scripts.machines)
	switch {
	case c.shape == shapeStored:
		return Ran{Reply: c.inspectOn(keys, proto)}
	case !c.asWatched(keys):
		return Ran{Reply: resp.AppendNullArray(nil, proto)}
	}
	m.begin(keys, c)
	all, dst := c.commands(), []byte(nil)
	if c.args == nil {
		dst = resp.AppendArray(dst, len(all))
	}
	for _, args := range all {
		var refusal *fault.Error
		start := len(dst)
		if dst, refusal = m.runCommand(dst, proto, args); !c.env.fits(len(dst)) { // of scripts, each of which is bounded
			refusal = errReplyTooLarge
		}
		if refusal != nil {
			if c.args == nil {
				refusal = fault.Aborted(refusal)
			}
			keys.Forget()
			return Ran{Reply: resp.AppendError(nil, refusal.Text), Cause: refusal.Cause}
		}
		if c.args == nil && dst[start] == '-' {
			m.queuedErrors = append(m.queuedErrors, m.queuedError(args, dst[start+1:len(dst)-len("\r\n")]))
		}
	}
	if err := m.addingRefusal(c.args == nil); err != nil {
		keys.Forget()
		return Ran{Reply: resp.AppendError(nil, err.Text), Cause: err.Cause}
	}
	if err := c.livesTooLong(keys); err != nil {
		return Ran{Reply: resp.AppendError(nil, err.Text), Cause: err.Cause}
	}
	r = Ran{Reply: dst, Cause: m.Cause, QueuedErrors: m.queuedErrors, Changed: keys.Changed(), Published: m.published, Pushed: keys.Pushed()}
	if !r.Changed && !c.OnlyLooks() {
		r.Over = keys.Over(c.Keys())
	}
	return r
}

// livesTooLong refuses what was done if a key got a TTL that is longer than allowed.
func (c *Command) livesTooLong(keys *keyspace.Keys) *fault.Error {
	err := c.env.tooLong(keys.LongestGiven())
	if err != nil {
		keys.Forget()
	}
	return err
}

// isAlone reports whether the command is a script that is in no transaction.
func (c *Command) isAlone() bool {
	return c.args != nil && descriptor.Named(c.args[0]).Does(descriptor.Script)
}

// asWatched reports whether all that was watched is as it was.
func (c *Command) asWatched(keys *keyspace.Keys) bool {
	return !slices.ContainsFunc(c.watched, func(w Watched) bool { return !w.matches(keys) })
}

// bytesAllowStep is for how much that is there a script may take a step more: Redisson's fair
// lock goes through all that wait for it.
const bytesAllowStep = 8

// memoryPerByte is the memory that such a script may use for each byte of its group.
const memoryPerByte = 3

// begin prepares a run of c on keys.
func (m *machine) begin(keys *keyspace.Keys, c *Command) {
	m.env, m.now, m.heard, m.listed = c.env, keys.Now(), nil, c.plan.listed
	m.keys, m.keysDB, m.Seed = keys, c.DB, c.plan.randomSeed()
	m.Start()
	m.AllowMemory(keys.Size() * memoryPerByte)
	if m.Allow(keys.Size() / bytesAllowStep); c.isAlone() {
		m.Allow(min(len(keysOf(c.args)), maxScriptGroups) * stepsPerGroup)
	}
	m.model.start(premise{})
	m.published, m.unfetched = nil, false
	if m.model.db = c.DB; c.isScript {
		m.model.db = c.plan.db // and the script selects the other one
	}
}

// runCommand appends the reply to one command. With a refusal nothing may be stored.
func (m *machine) runCommand(dst []byte, proto int, args [][]byte) (reply []byte, refusal *fault.Error) {
	if ok, _ := keyspace.Serves(args[0]); ok {
		r, err := m.doInRegister(args)
		if err != nil {
			return nil, fault.New(m.Cause, refusedTransaction(m.Refusal))
		}
		size := r.Size()
		if !m.env.fits(len(dst) + size) {
			return nil, errReplyTooLarge
		}
		m.Cause = r.Cause
		return r.Append(slices.Grow(dst, size), proto), nil
	}
	var q queued
	if refusal = q.fill(m.env, args); refusal != nil {
		return nil, refusal
	}
	if q.script == nil {
		v, err := q.reply(m)
		if err != nil {
			return nil, fault.New(m.Cause, refusedTransaction(m.Refusal))
		}
		return m.appendValue(dst, proto, &v), nil
	}
	db := m.model.db
	m.raising, m.resp3, m.readOnly = false, false, q.readOnly || q.script.readOnly
	m.listingUse.mayPush = m.listed != nil && q.mayPush()
	v, err := m.Machine.Run(q.script.main, q.keys, q.argv)
	m.listingUse.mayPush = false
	m.readOnly, m.model.db = false, db
	if m.unfetched {
		return nil, fault.New(fault.Migration, refusedText(fault.Unfetched))
	}
	if err == nil || err == lua.ErrThrown {
		err = cmp.Or(m.measure(&v), err)
	}
	if err != nil && err != lua.ErrThrown {
		return nil, fault.New(m.Cause, refusedText(m.Refusal))
	}
	return m.appendResult(dst, proto, q.script, &v, err), nil
}

// needsKeys makes c a command that only the keys of a group serve.
func (c *Command) needsKeys(args [][]byte) (errText string) {
	name := strings.ToLower(string(args[0]))
	if !catalog.Fits(keyspace.Arity(args[0]), len(args)) {
		return catalog.WrongArity(name)
	}
	c.typed, c.plan.cause = true, fault.Unsupported
	return "ERR redlock-proxy: " + strings.ToUpper(name) + " is not supported on a string lock"
}
