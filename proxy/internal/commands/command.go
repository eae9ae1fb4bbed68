package commands

import (
	"time"

	"redlock-proxy/internal/fault"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/resp"
)

// Command is one parsed command: what to ask of a quorum, and what to answer.
//
// The zero value is ready for [Env.Parse], which may be called again once
// the reply is written; most commands then need no allocation. A Command must not
// be copied.
type Command struct {
	Kind Kind
	// DB is the database to ask: that of the connection, unless a script
	// selects another.
	DB int
	// Swaps are independent of each other. There are none if the reply depends
	// on no key: then Reply is called at once, without outcomes.
	Swaps []redlock.Swap
	// DefaultTTL says that no expiry was given and [Env.DefaultTTL] is used.
	DefaultTTL bool
	// Wait is how long REDLOCK LOCK waits for its turn.
	Wait time.Duration
	// MayLearn says that a second round may follow: later operations of the
	// same connection on the key have to wait for the reply.
	MayLearn bool

	env     *Env
	first   [1]redlock.Swap // storage of Swaps for one key
	answers answers         // what to answer in each case of every swap
	shape   shape
	unit    keyspace.Unit // of answerTTL
	fault   *fault.Error  // of answerFault

	isScript bool
	plan     plan
	args     [][]byte   // what was parsed,
	queue    [][][]byte // or the commands of the transaction
	watched  []Watched  // before it
	typed    bool       // see [Command.NeedsKeys]
	holder   []byte     // of [Env.Fence]
}

// shape is how the answers of several swaps become one reply.
type shape uint8

const (
	shapeOne    shape = iota // there is one swap
	shapeSum                 // the number of answerOne
	shapeArray               // one element each
	shapeOK                  // OK, whatever they are
	shapeStored              // there is one swap, and the question is how its key is stored
)

// reset forgets the last command.
func (c *Command) reset(e *Env, db int) {
	c.Kind, c.DB, c.env = KindRead, db, e
	c.Swaps, c.DefaultTTL, c.MayLearn, c.isScript = nil, false, false, false
	c.shape, c.fault, c.holder, c.Wait = shapeOne, nil, nil, 0
	c.plan.cause, c.plan.queuedErrors = fault.Client, nil
	c.plan.published, c.plan.typed, c.plan.listed, c.plan.seed = nil, nil, nil, 0
	c.args, c.queue, c.watched, c.typed = nil, nil, nil, false
}

// Reply appends the reply to dst, in RESP2 or RESP3 (proto is 2 or 3), given
// the outcomes of all swaps in their order. Or it fills again with one more
// swap to run, appends nothing and returns true: Reply is then to be called
// with the outcome of that one. It may be called again with another outcome of
// the same swaps, where a grant came too late and was tried again.
func (c *Command) Reply(dst []byte, proto int, outs []redlock.Outcome, again *redlock.Swap) ([]byte, bool) {
	c.plan.published, c.plan.cause, c.plan.queuedErrors = nil, fault.Client, nil
	for i := range c.plan.lists {
		c.plan.lists[i].signaled = false
	}
	for i := range outs {
		if err := outs[i].Err; err != nil {
			return resp.AppendError(dst, c.plan.fail(fault.Undecided(err))), false
		}
	}
	if c.isScript {
		var out *redlock.Outcome // none if the script touches no key
		if len(outs) > 0 {
			out = &outs[0]
		}
		reply, more := c.plan.Resolve(dst, proto, out, again)
		c.env.spare(again)
		return reply, more
	}
	if len(outs) != len(c.Swaps) {
		return resp.AppendError(dst, "ERR internal error: result count does not match key count"), false
	}
	switch c.shape {
	case shapeOK:
		return resp.AppendStatus(dst, "OK"), false
	case shapeSum:
		return resp.AppendInt(dst, c.sum(outs)), false
	case shapeArray:
		return c.appendValues(dst, proto, outs), false
	}
	return c.append(dst, proto, c.answers[outs[0].Case], 0, &outs[0]), false
}

// appendValues is the reply to MGET, which has one swap for each distinct key.
func (c *Command) appendValues(dst []byte, proto int, outs []redlock.Outcome) []byte {
	swapOf, size := make(map[string]int, len(outs)), 0
	for i := range c.Swaps {
		swapOf[string(c.Swaps[i].Key)] = i
	}
	keys := c.args[1:]
	for _, key := range keys {
		size += len(outs[swapOf[string(key)]].State.Value)
	}
	if !c.env.fits(size) {
		return resp.AppendError(dst, c.plan.fail(errReplyTooLarge))
	}
	dst = resp.AppendArray(dst, len(keys))
	for _, key := range keys {
		i := swapOf[string(key)]
		dst = c.append(dst, proto, c.answers[outs[i].Case], i, &outs[i])
	}
	return dst
}
