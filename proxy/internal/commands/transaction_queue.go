package commands

import (
	"redlock-proxy/internal/catalog"
	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/resp"
)

// transaction is the commands between MULTI and EXEC, and what is watched. It
// is not changed while it is planned, run and answered.
type transaction struct {
	commands []queued
	watched  []Watched
	alone    bool // one command, and no transaction
}

// queued is one command of a transaction, ready to run.
type queued struct {
	run        modelRun
	args       [][]byte
	script     *script // of EVAL and EVALSHA, with what follows
	keys, argv [][]byte
	readOnly   bool
	fault      string // the error that it replies with, whatever is at its key
}

// QueueFault tells whether a command can be part of a transaction. If it
// cannot, errText is to be answered, and EXEC will not run the transaction.
// known is false for a command that transactions know nothing of.
func (e *Env) QueueFault(args [][]byte) (errText string, known bool) {
	if descriptor.RouteOf(args[0]) != descriptor.Keys && transactionCommandOf(args[0]).run == nil {
		return "", false
	}
	return catalog.ArityError(args), true
}

// transactionCommandOf finds what a command does to the model; run is nil if
// it cannot be in a transaction, or is a script.
func transactionCommandOf(name []byte) modelCommand {
	var buf [len("pexpiretime")]byte
	switch string(resp.Fold(buf[:], name)) {
	case "unwatch":
		return modelCommand{arity: 1, run: unwatchQueued}
	case "select", // the connection would have to follow, if the swap is applied
		"lpush", "rpush": // the reply would be the length of a list that is not kept
		return modelCommand{}
	}
	return modelCommandOf(name)
}

// unwatchQueued is UNWATCH in a transaction: EXEC has unwatched already.
func unwatchQueued(m *machine, _ [][]byte) (lua.Value, error) { return m.status(okText) }

// fill prepares a command. It returns an error if the whole transaction
// cannot be run.
func (c *queued) fill(e *Env, args [][]byte) *fault.Error {
	c.args = args
	d := descriptor.Named(args[0])
	if !d.Does(descriptor.Script) {
		c.run = transactionCommandOf(args[0]).run
		return nil
	}
	if c.keys, c.argv, c.fault = scriptKeys(args); c.fault != "" {
		return nil
	}
	c.readOnly = readOnly(args[0])
	if d.Does(descriptor.ScriptSHA) {
		c.script = e.Scripts.get(args[1])
	} else if script, err := e.Scripts.compile(args[1]); err == nil {
		c.script = script
	} else {
		c.fault = err.Error()
		return nil
	}
	if c.script == nil {
		c.fault = fault.NoScript
		return nil
	}
	return c.script.callError(len(c.keys) + len(c.argv))
}

// run runs the commands on the model. The result is the array of replies: an
// error of one command is its reply, and the next one runs all the same.
func (tx *transaction) run(m *machine) (lua.Value, error) {
	if tx.alone {
		return tx.commands[0].reply(m)
	}
	return m.array(len(tx.commands), len(tx.commands), func(i int) (lua.Value, error) {
		if err := m.Charge(32 * len(tx.commands[i].args)); err != nil {
			return lua.Value{}, err
		}
		v, err := tx.commands[i].reply(m)
		if err == nil && v.Kind == lua.KindTable {
			if text := v.Table.Field("err"); text.Kind == lua.KindString {
				m.queuedErrors = append(m.queuedErrors, m.queuedError(tx.commands[i].args, text.Str))
			}
		}
		return v, err
	})
}

// reply runs one command. The result is what an array of replies can hold; an
// error is never lua.ErrThrown.
func (c *queued) reply(m *machine) (lua.Value, error) {
	switch {
	case c.fault != "":
		m.Cause = fault.Client
		return m.wrapped(fieldErr, lua.Str([]byte(c.fault)))
	case c.script != nil:
		return c.runScript(m)
	}
	v, err := c.run(m, c.args)
	if err == lua.ErrThrown {
		m.Cause = m.causeOf(&m.Thrown)
		return m.Thrown, nil
	}
	return v, err
}

// runScript runs EVAL or EVALSHA on the same model.
func (c *queued) runScript(m *machine) (lua.Value, error) {
	db := m.model.db
	m.readOnly = c.readOnly || c.script.readOnly
	v, err := m.Machine.Run(c.script.main, c.keys, c.argv)
	m.readOnly, m.model.db = false, db
	defer func() { m.resp3 = false }()
	if err == nil || err == lua.ErrThrown {
		m.Cause = m.causeOf(&v)
	}
	switch {
	case err == lua.ErrThrown:
		return m.wrapped(fieldErr, lua.Str([]byte(m.thrownText(c.script.sha, &v))))
	case err != nil:
		return v, err
	case v.Kind == lua.KindNil:
		return lua.Bool(false), nil
	}
	if err := m.measure(&v); err != nil {
		return v, err
	}
	return m.copyReply(&v)
}

// resp3Mark, as the Str of a boolean, says that its script had called redis.setresp(3).
// A transaction's reply is written only after all its scripts have run.
var resp3Mark = []byte{}

// copyReply copies what is a reply of v, whose tables the next script may use
// again. v was measured.
func (m *machine) copyReply(v *lua.Value) (lua.Value, error) {
	switch {
	case v.Kind == lua.KindBoolean && m.resp3:
		return lua.Value{Kind: lua.KindBoolean, Num: v.Num, Str: resp3Mark}, nil
	case v.Kind != lua.KindTable:
		return *v, nil
	}
	if field, content, _ := m.typedReply(v.Table); field != "" {
		return m.copyTyped(field, content)
	}
	items := v.Table.Items()
	return m.array(len(items), 0, func(i int) (lua.Value, error) { return m.copyReply(&items[i]) })
}
