package commands

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/resp"
)

// commandOf finds what a script may call: on the model, or on the keys of a group if
// that is what it runs on.
func (m *machine) commandOf(name []byte) modelCommand {
	if m.keys == nil {
		return modelCommandOf(name)
	}
	if ok, write := keyspace.Serves(name); ok {
		return modelCommand{arity: keyspace.Arity(name), write: write, run: runOnKeys}
	}
	if touchesNoKey(name) {
		return modelCommandOf(name)
	}
	return modelCommand{}
}

// touchesNoKey reports whether a command is one of those without keys that scripts may call.
func touchesNoKey(name []byte) bool {
	var buf [maxName]byte
	switch string(resp.Fold(buf[:], name)) {
	case "publish", "spublish", "time", "echo", "ping", "select", "keys":
		return true
	}
	return false
}

// ServedInScripts reports whether a script on lock keys may call a command.
func ServedInScripts(name []byte) bool {
	onKeys, _ := keyspace.Serves(name)
	return onKeys || touchesNoKey(name)
}

// RejectsScript reports whether a call of this command rejects its script. If Redis may not have the
// command either, a script that catches errors gets one instead, and can fall back.
func (e *Env) RejectsScript(name []byte, caught bool) bool {
	return (!ServedInScripts(name) || e.backendLacks(name)) && (!caught || e.isExpected(name))
}

// backendLacks reports whether a command is SPUBLISH, and the data backend could not deliver its message.
func (e *Env) backendLacks(name []byte) bool {
	return bytes.EqualFold(name, []byte("spublish")) && e.lacksShardChannels()
}

// isExpected reports whether a script may assume that every Redis has a command.
func (e *Env) isExpected(name []byte) bool {
	if e.backendLacks(name) {
		return false
	}
	name = name[:min(len(name), descriptor.MaxName)]
	return descriptor.RouteOf(name) != descriptor.Unknown || e.Unsupported[strings.ToLower(string(name))]
}

// unknown refuses the command in m.words, and notes its keys if it can be run on those of a group.
// See [Env.RejectsScript] for the exception.
func (m *machine) unknown() error {
	word := m.words[0][:min(len(m.words[0]), descriptor.MaxName)]
	name := strings.ToUpper(string(word))
	if !m.raising && !m.env.isExpected(word) {
		_, err := m.fail("ERR Unknown Redis command called from script")
		return err
	}
	if ok, _ := keyspace.Serves(m.words[0]); ok && m.keys == nil {
		m.typed = append([][]byte{}, keyspace.KeysOf(m.words)...)
	}
	return m.Refuse("%s", notInScripts(name))
}

func notInScripts(name string) string {
	return fmt.Sprintf("calls '%.32s', which is not supported in scripts", name)
}

// runOnKeys runs a command on the keys of a group.
func runOnKeys(m *machine, args [][]byte) (lua.Value, error) {
	if slices.ContainsFunc(keyspace.KeysOf(args), m.env.reserves) {
		return lua.Value{}, m.reserved()
	}
	if m.model.db != m.keysDB {
		return lua.Value{}, m.Refuse("uses keys in more than one database (%d and %d)", m.keysDB, m.model.db)
	}
	if err := m.Step(m.keys.Cost(args)); err != nil {
		return lua.Value{}, err
	}
	r, err := m.doInRegister(args)
	if err != nil {
		return lua.Value{}, err
	}
	return m.valueOf(&r)
}

// valueOf is a reply as Lua sees it.
func (m *machine) valueOf(r *keyspace.Reply) (lua.Value, error) {
	switch r.Kind {
	case keyspace.Null, keyspace.NullArray:
		return m.null(), nil
	case keyspace.Int:
		return lua.Num(float64(r.Int)), nil
	case keyspace.Bulk:
		return lua.Str(r.Text), nil
	case keyspace.Status:
		return m.status(r.Text)
	case keyspace.Error:
		return m.failWith(r.Cause, r.Text)
	case keyspace.Double:
		if m.resp3 {
			return m.wrapped([]byte("double"), lua.Num(r.Float))
		}
		return lua.Str(resp.AppendFloat(nil, r.Float)), m.Charge(32)
	}
	switch {
	case m.resp3 && r.Kind == keyspace.Map:
		return m.valueOfMap(r.Items, 2, "map")
	case m.resp3 && r.Kind == keyspace.Set:
		return m.valueOfMap(r.Items, 1, "set")
	case m.resp3 && r.Kind == keyspace.Pairs:
		return m.valueOfPairs(r.Items)
	}
	return m.valueOfArray(r.Items)
}

func (m *machine) valueOfArray(items []keyspace.Reply) (lua.Value, error) {
	return m.array(len(items), len(items)/8, func(i int) (lua.Value, error) { return m.valueOf(&items[i]) })
}

// array builds a table of n items, and then charges steps for it.
func (m *machine) array(n, steps int, item func(i int) (lua.Value, error)) (lua.Value, error) {
	t, err := m.NewTable()
	if err != nil {
		return lua.Value{}, err
	}
	for i := range n {
		v, err := item(i)
		if err == nil {
			err = t.Push(m.Machine, v)
		}
		if err != nil {
			return lua.Value{}, err
		}
	}
	return lua.Tab(t), m.Step(steps)
}

func (m *machine) valueOfPairs(items []keyspace.Reply) (lua.Value, error) {
	n := len(items) / 2
	return m.array(n, n/8, func(i int) (lua.Value, error) { return m.valueOfArray(items[2*i : 2*i+2]) })
}

// valueOfMap is a table of names, each with what follows it or, if that is not part of
// it, true.
func (m *machine) valueOfMap(items []keyspace.Reply, step int, kind string) (lua.Value, error) {
	t, err := m.NewTable()
	if err != nil {
		return lua.Value{}, err
	}
	for i := 0; i < len(items); i += step {
		v := lua.Bool(true)
		if step == 2 {
			v, err = m.valueOf(&items[i+1])
		}
		if err == nil {
			err = t.Set(m.Machine, lua.Str(items[i].Text), v)
		}
		if err != nil {
			return lua.Value{}, err
		}
	}
	return m.wrapped([]byte(kind), lua.Tab(t))
}

// wrapped is a table whose only field tells of which type a value is: a status or an error, say.
func (m *machine) wrapped(kind []byte, v lua.Value) (lua.Value, error) {
	t, err := m.NewTable()
	if err != nil {
		return lua.Value{}, err
	}
	return lua.Tab(t), t.Set(m.Machine, lua.Str(kind), v)
}
