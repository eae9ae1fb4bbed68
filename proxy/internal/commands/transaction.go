package commands

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"
	"time"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
)

// A transaction is the commands between MULTI and EXEC. It is the same as a
// script that calls them one after the other and returns their replies, so it
// is run on the same model of keys, and becomes one swap. What was watched
// before is a condition of that swap.

// Watched is what a quorum held at a key when the client watched it.
type Watched struct {
	DB    int
	Key   []byte
	State redlock.State // of the outcome
	Age   time.Duration // how long ago that was

	// Print is [keyspace.Keys.Print] of it, if the keys of a group were asked.
	Print uint64
	// TTL and LeftAtMost are its [keyspace.Keys.Lifetime] then. LeftAtMost includes a
	// margin for the differences between masters; if it is 0, the expiry is not compared.
	TTL, LeftAtMost int64
}

// matches reports whether the key still has the watched value and expiry in its group.
func (w *Watched) matches(keys *keyspace.Keys) bool {
	ttl, left := keys.Lifetime(w.Key)
	if w.State.Kind == redlock.Text {
		const inFlight = 500 // milliseconds by which the TTL may be shorter than expected
		l, isString := keys.Lock(w.Key)
		return isString && bytes.Equal(l.Token, w.State.Value) && w.State.ID.Matches(l.ID) && (ttl == 0) == (w.State.TTL == redlock.NoTTL) &&
			(ttl == 0 || w.State.Longest == 0 || w.ttlAtLeast()-inFlight <= left && left <= w.ttlAtMost())
	}
	// A group that is written often ages a little more slowly than the clock.
	extended := ttl != 0 && left > w.LeftAtMost-w.Age.Milliseconds()*9/10
	return keys.Print(w.Key) == w.Print && (w.LeftAtMost == 0 || ttl == w.TTL && !extended)
}

// Watch fills c with the reads of WATCH key [key …] in database db; the reply
// is OK. As in [Env.Parse] args are kept, and errText is to be answered if
// it is not empty.
func (e *Env) Watch(c *Command, args [][]byte, db int) (errText string) {
	c.reset(e, db)
	if errText = c.many(args[1:], answers{}, shapeOK, redlock.Leaf{}); errText != "" {
		return errText
	}
	for i := range c.Swaps {
		c.Swaps[i].Timed = true
	}
	c.MayLearn = true // what the client reads next must not be older
	return e.reservedKey(c)
}

// Transaction fills c with the commands that were queued, each of which passed
// [Env.QueueFault], in database db, on condition that what is watched has not
// changed; watched names each key once. As in [Env.Parse] commands are kept,
// and errText is to be answered if it is not empty.
func (e *Env) Transaction(c *Command, commands [][][]byte, watched []Watched, db int) (errText string) {
	c.reset(e, db)
	c.Kind, c.queue, c.watched = KindTransaction, commands, watched
	for i := range watched {
		w := &watched[i]
		if w.DB != db {
			c.plan.cause = fault.Unsupported
			return aborted(refusedTransaction(fmt.Sprintf("watches a key in database %d and runs in %d", w.DB, db)))
		}
		c.typed = c.typed || w.Print != 0 // then only those keys show whether it has changed
	}
	if c.typed {
		return c.listAhead()
	}
	tx := &transaction{watched: watched, commands: make([]queued, len(commands))}
	for i, args := range commands {
		if transactionCommandOf(args[0]).run == nil {
			if ok, _ := keyspace.Serves(args[0]); ok {
				refusal := aborted(c.needsKeys(args))
				return cmp.Or(c.listAhead(), refusal)
			}
		}
		if err := tx.commands[i].fill(e, args); err != nil {
			return aborted(c.plan.fail(err))
		}
	}
	if errText = c.transact(tx); errText != "" {
		return errText
	}
	c.spare()
	if errText = e.reservedKey(c); errText != "" {
		return aborted(errText)
	}
	return ""
}

// Listed reports whether a script or a transaction ran KEYS while it was parsed.
func (c *Command) Listed() bool { return c.plan.listed != nil }

// listAhead runs the KEYS of a transaction that needs the register, where it cannot run.
func (c *Command) listAhead() (errText string) {
	for _, args := range c.queue {
		switch {
		case c.plan.listed != nil, c.env.Keys == nil:
		case descriptor.Named(args[0]).Does(descriptor.Script):
			var script Command
			c.env.Parse(&script, args, c.DB) // it lists the keys; the real run reports any error
			c.plan.listed = script.plan.listed
		case strings.EqualFold(string(args[0]), "keys"):
			var err error
			if c.plan.listed, err = c.env.list(c.DB, args[1]); err != nil {
				c.typed = false
				return aborted(c.plan.fail(fault.Undecided(err)))
			}
		}
	}
	return ""
}

// aborted is the reply to EXEC for a transaction that cannot be run here. Its
// first word tells clients that nothing was done.
func aborted(reason string) string {
	return fault.Discarded + strings.TrimPrefix(reason, "ERR ")
}

// refusedTransaction is refusedText for transactions.
func refusedTransaction(reason string) string {
	return "redlock-proxy: this transaction " + reason +
		"; nothing was changed"
}
