package commands

import (
	"time"

	"redlock-proxy/internal/catalog"
	"redlock-proxy/internal/descriptor"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/redlock/pubsub"
	"redlock-proxy/resp"
)

// Env is what the meaning of a command depends on besides its arguments. It is
// only read; one Env serves all connections.
type Env struct {
	// Wall is the wall clock. Absolute times (PXAT, EXAT, PEXPIREAT, …) are
	// turned into a remaining time once, by it.
	Wall func() time.Time
	// DefaultTTL, in milliseconds, is what a key gets whose command gives it
	// none: no key without an expiry is ever stored.
	DefaultTTL int64
	// MaxTTL, in milliseconds, refuses commands with a longer one; 0: none.
	MaxTTL int64
	// Reserved is how keys begin that clients may not touch: those in which the
	// proxy keeps its records. Empty: there are none.
	Reserved string
	// Scripts is the script cache of the process.
	Scripts *Scripts
	// Groups says that what is no string is the record of a group of keys. No swap
	// writes over one then: whose outcome is [redlock.CaseWrong], or has it in a part,
	// is to be run by [Command.RunOn].
	Groups bool
	// Receivers tells how many clients subscribe to a channel, which PUBLISH
	// returns in scripts; nil: none.
	Receivers func(channel pubsub.Topic) int64
	// LacksShardChannels reports whether SPUBLISH could reach no subscriber. It may be nil.
	LacksShardChannels func() bool
	// Keys lists the keys of a database that match a pattern, for scripts that call KEYS;
	// nil: they may not.
	Keys func(db int, pattern []byte) (keys []string, err error)
	// Unsupported has the lower-case names of commands that Redis runs and the proxy does not.
	// A script that calls one is refused even under pcall, which could hide a lost write.
	Unsupported map[string]bool
	// ReplyRoom returns how many bytes a large reply may have at present; nil: any number.
	ReplyRoom func() int
	// Forbids tells why the client may not run a command that a script of it
	// calls, in the text of Redis's error; empty: it may. nil: it may run all.
	Forbids func(args [][]byte) (errText string)
	// Unfetched reports whether a command that a script calls uses a key that may not have migrated
	// yet. The script is then refused, and changes nothing. It may be nil.
	Unfetched func(args [][]byte) bool
}

// inspectsCalls reports whether each command of a script must be shown to a function of e.
func (e *Env) inspectsCalls() bool { return e.Forbids != nil || e.Unfetched != nil }

// Kind is what a lock command is for. Its String is the label in metrics.
type Kind uint8

// The kinds of [Command].
const (
	KindAcquire     Kind = iota // creates the lock if the key is free
	KindRenew                   // creates it, or renews it if it is the caller's: a script
	KindRelease                 // removes it if it is the caller's
	KindExtend                  // gives an existing lock a new expiry
	KindRead                    // changes nothing
	KindSet                     // stores a value over another one
	KindDelete                  // removes a key whoever holds it
	KindScript                  // a script whose purpose only its run shows
	KindTransaction             // MULTI … EXEC
	Kinds                       // how many there are
)

// String is the kind's label.
func (k Kind) String() string {
	if k >= Kinds {
		k = KindScript
	}
	return [Kinds]string{"acquire", "renew", "release", "extend", "read", "set", "delete", "script", "transaction"}[k]
}

// parser says how to parse one command.
type parser struct {
	arity int // as in [catalog.Command]
	handler
}

type handler struct {
	kind Kind // unless the options say otherwise
	fill fill
}

// fill fills a command from the arguments, whose number has been checked. It
// returns the text of an error reply, or nothing.
type fill func(e *Env, c *Command, args [][]byte) (errText string)

// maxName bounds the length of a command name.
const maxName = descriptor.MaxName

// parsers is only read.
var parsers = descriptor.Bind(newParser, map[string]handler{
	"set":         {KindSet, setAs("set")},
	"get":         {KindRead, (*Env).get},
	"del":         {KindDelete, (*Env).del},
	"unlink":      {KindDelete, (*Env).del},
	"eval":        {KindScript, (*Env).eval},
	"eval_ro":     {KindScript, (*Env).eval},
	"evalsha":     {KindScript, (*Env).evalSHA},
	"evalsha_ro":  {KindScript, (*Env).evalSHA},
	"delex":       {KindDelete, (*Env).delex},
	"digest":      {KindRead, (*Env).onModel},
	"delifeq":     {KindRelease, (*Env).delIfEq},
	"setnx":       {KindAcquire, setAs("setnx")},
	"msetnx":      {KindAcquire, (*Env).onModel},
	"setex":       {KindSet, setAs("setex")},
	"psetex":      {KindSet, setAs("psetex")},
	"getset":      {KindSet, setAs("getset")},
	"getdel":      {KindDelete, (*Env).getDel},
	"getex":       {KindRead, (*Env).getEx},
	"mget":        {KindRead, (*Env).mget},
	"exists":      {KindRead, (*Env).exists},
	"touch":       {KindRead, (*Env).exists},
	"getrange":    {KindRead, (*Env).onModel},
	"substr":      {KindRead, (*Env).onModel},
	"strlen":      {KindRead, (*Env).onModel},
	"type":        {KindRead, (*Env).typeOf},
	"ttl":         {KindRead, timeAs(keyspace.Seconds)},
	"pttl":        {KindRead, timeAs(keyspace.Millis)},
	"expiretime":  {KindRead, timeAs(keyspace.SecondsAt)},
	"pexpiretime": {KindRead, timeAs(keyspace.MillisAt)},
	"expire":      {KindExtend, expireBy(keyspace.Seconds, "expire")},
	"pexpire":     {KindExtend, expireBy(keyspace.Millis, "pexpire")},
	"expireat":    {KindExtend, expireBy(keyspace.SecondsAt, "expireat")},
	"pexpireat":   {KindExtend, expireBy(keyspace.MillisAt, "pexpireat")},
	"persist":     {KindExtend, (*Env).onModel},
})

func newParser(d *descriptor.Descriptor, h handler) parser { return parser{d.Arity, h} }

// parserOf returns the parser of a command, named in any case; one
// without fill if it is no lock command.
func parserOf(name []byte) parser {
	var buf [maxName]byte
	return parsers[string(resp.Fold(buf[:], name))]
}

// IsLock reports whether name is a command that [Env.Parse] knows: one for locks, or for
// the keys of a group.
func IsLock(name []byte) bool {
	route := descriptor.RouteOf(name)
	return route == descriptor.Keys || route == descriptor.Blocking
}

// Blocks reports whether name is a command that waits for an element, such as BLPOP. It is
// not parsed here.
func Blocks(name []byte) bool { return descriptor.RouteOf(name) == descriptor.Blocking }

// Parse fills c from a command sent to database db. The slices in args
// are kept, not copied: they must not be modified until c, and every operation
// started from it, is done with.
//
// If errText is not empty it is to be answered (as "-" + errText, Redis's own
// text where Redis has one) and nothing is to be sent to masters. c.Kind is
// valid then too.
func (e *Env) Parse(c *Command, args [][]byte, db int) (errText string) {
	c.reset(e, db)
	if len(args) == 0 {
		return "ERR empty command"
	}
	c.args = args
	r := parserOf(args[0])
	if r.fill == nil {
		if ok, _ := keyspace.Serves(args[0]); ok {
			return c.needsKeys(args)
		}
		return "ERR unknown command '" + string(args[0]) + "'"
	}
	c.Kind = r.kind
	if !catalog.Fits(r.arity, len(args)) {
		return catalog.ArityError(args)
	}
	if errText = r.fill(e, c, args); errText != "" {
		return errText
	}
	if !c.isScript && c.shape == shapeOne {
		s := &c.first[0]
		s.Alike = c.answers[redlock.CaseAbsent] == c.answers[redlock.CaseOther] && s.Absent.Effect != redlock.Learn && s.Other.Effect != redlock.Learn
		s.Shows = c.answers[redlock.CaseOther] == answerValue
	}
	c.spare()
	return e.reservedKey(c)
}

// onModel fills c with a command that depends on more than a table can ask for,
// EXPIRE … GT on the remaining time, say: it is run like a script that calls it.
func (e *Env) onModel(c *Command, args [][]byte) (errText string) {
	if e.reserves(args[1]) {
		return e.reservedText()
	}
	alone := []queued{{run: modelCommandOf(args[0]).run, args: args}}
	return c.transact(&transaction{commands: alone, alone: true})
}

// reservedKey returns the error text if c has a key of the proxy's own.
func (e *Env) reservedKey(c *Command) (errText string) {
	for i := range c.Swaps {
		if e.reserves(c.Swaps[i].Key) {
			return e.reservedText()
		}
	}
	return ""
}

func (e *Env) reservedText() string {
	return "ERR keys that begin with '" + e.Reserved + "' belong to this proxy and are reserved; use another prefix"
}

// reserves reports whether a key is the proxy's own.
func (e *Env) reserves(key []byte) bool {
	n := len(e.Reserved)
	return n > 0 && len(key) >= n && string(key[:n]) == e.Reserved
}

// one makes c a single swap of key with the given answers, and returns the
// swap, all of whose leaves are Keep.
func (c *Command) one(key []byte, r answers) *redlock.Swap {
	c.answers = r
	c.first = [1]redlock.Swap{{Key: key}}
	c.Swaps = c.first[:]
	return &c.first[0]
}
