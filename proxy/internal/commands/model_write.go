package commands

import (
	"redlock-proxy/internal/catalog"
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/resp"
)

func modelSetAs(command string) modelRun {
	return func(m *machine, args [][]byte) (lua.Value, error) {
		o, ok := parseSet(command, args)
		if !ok {
			return m.fail(keyspace.SyntaxError)
		}
		return m.store(args[1], &o, command)
	}
}

func modelSetNX(m *machine, args [][]byte) (lua.Value, error) {
	k, err := m.touch(args[1])
	if err != nil || k.exists() {
		return lua.Num(0), err
	}
	k.set(lua.Str(args[2]), redlock.NoTTL, false)
	return lua.Num(1), nil
}

// store runs a SET on the model, and replies as SET does.
func (m *machine) store(key []byte, o *keyspace.SetOptions, command string) (lua.Value, error) {
	ttl := redlock.NoTTL
	if o.Unit != keyspace.NoUnit {
		var errText string
		if ttl, errText = o.Expiry.Lifetime(command, m.wall); errText != "" {
			return m.fail(errText)
		}
		ttl = max(ttl, 0)
	}
	k, err := m.touch(key)
	if err != nil {
		return lua.Value{}, err
	}
	before := m.null()
	if o.Get || o.Compares() {
		if before, err = m.read(k); err != nil {
			return before, err
		}
	}
	write, err := m.met(k, o.When, o.Operand)
	if err != nil {
		return lua.Value{}, err
	}
	if write {
		k.set(lua.Str(o.Value), ttl, o.Kept)
	}
	if o.Get {
		return before, nil
	}
	if !write {
		return m.null(), nil
	}
	return m.status(okText)
}

// met tells whether a condition is met.
func (m *machine) met(k *modelKey, when keyspace.Condition, operand []byte) (bool, error) {
	if !k.exists() {
		return when.MetByNone(), nil
	}
	switch when {
	case keyspace.IfEqual, keyspace.IfNotEqual:
		same, err := m.sameText(k, operand)
		return same == (when == keyspace.IfEqual), err
	case keyspace.IfDigest, keyspace.IfNotDigest:
		same, err := m.sameDigest(k, operand)
		return same == (when == keyspace.IfDigest), err
	}
	return when != keyspace.IfAbsent, nil
}

// modelMset sets keys; of one that is named several times the last value counts.
func modelMset(m *machine, args [][]byte) (lua.Value, error) {
	if len(args)%2 == 0 {
		return m.fail(catalog.WrongArity("mset"))
	}
	for i := 1; i < len(args); i += 2 {
		k, err := m.touch(args[i])
		if err != nil {
			return lua.Value{}, err
		}
		k.set(lua.Str(args[i+1]), redlock.NoTTL, false)
	}
	if err := m.Step(len(args)); err != nil {
		return lua.Value{}, err
	}
	return m.status(okText)
}

func modelMsetNX(m *machine, args [][]byte) (lua.Value, error) {
	if len(args)%2 == 0 {
		return m.fail(catalog.WrongArity("msetnx"))
	}
	for i := 1; i < len(args); i += 2 {
		k, err := m.touch(args[i])
		if err != nil || k.exists() {
			return lua.Num(0), err
		}
	}
	_, err := modelMset(m, args)
	return lua.Num(1), err
}

func modelDel(m *machine, args [][]byte) (lua.Value, error) {
	count := lua.Num(0)
	for _, key := range args[1:] {
		list, err := m.findList(key)
		if err != nil {
			return lua.Value{}, err
		}
		if list != nil {
			count = addNumbers(count, list.remove(args[0]))
			continue
		}
		k, err := m.touch(key)
		if err != nil {
			return lua.Value{}, err
		}
		if k.exists() {
			k.remove()
			count = addNumbers(count, lua.Num(1))
		}
	}
	return count, m.Step(len(args))
}

func modelGetDel(m *machine, args [][]byte) (lua.Value, error) {
	k, err := m.touch(args[1])
	if err != nil {
		return lua.Value{}, err
	}
	v, err := m.read(k)
	if err == nil && k.exists() {
		k.remove()
	}
	return v, err
}

func modelGetEx(m *machine, args [][]byte) (lua.Value, error) {
	var x keyspace.Expiry
	if !x.ParseGetEx(args[2:]) {
		return m.fail(keyspace.SyntaxError)
	}
	k, err := m.touch(args[1])
	if err != nil {
		return lua.Value{}, err
	}
	v, err := m.read(k)
	if err != nil || !k.exists() {
		return v, err
	}
	if x.Kept {
		_, err = modelPersist(m, args[:2])
		return v, err
	}
	if x.Unit != keyspace.NoUnit {
		ttl, errText := x.Lifetime("getex", m.wall)
		if errText != "" {
			return m.fail(errText)
		}
		k.expire(max(ttl, 0))
	}
	return v, nil
}

// modelDelex is DELEX key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest].
func modelDelex(m *machine, args [][]byte) (lua.Value, error) {
	if len(args) == 2 {
		return modelDel(m, args)
	}
	if len(args) != 4 {
		return m.fail(catalog.WrongArity("delex"))
	}
	var buf [len("ifdeq")]byte
	when := keyspace.ConditionOf(resp.Fold(buf[:], args[2]))
	return m.deleteIf(args[1], when, args[3])
}

// modelDelIfEq is Valkey's DELIFEQ key value.
func modelDelIfEq(m *machine, args [][]byte) (lua.Value, error) {
	k, err := m.touch(args[1])
	if err == nil && k.kind == redlock.WrongType {
		return m.failWith(fault.Client, wrongTypeText)
	}
	return m.deleteIf(args[1], keyspace.IfEqual, args[2])
}

// deleteIf deletes a key if a condition is met.
func (m *machine) deleteIf(key []byte, when keyspace.Condition, operand []byte) (lua.Value, error) {
	k, err := m.touch(key)
	if err != nil || !k.exists() {
		return lua.Num(0), err
	}
	if k.kind == redlock.WrongType {
		return m.fail(keyspace.DelexWrongType)
	}
	if when == keyspace.Always {
		return m.fail(keyspace.BadCondition)
	}
	met, err := m.met(k, when, operand)
	if err != nil || !met {
		return lua.Num(0), err
	}
	k.remove()
	return lua.Num(1), nil
}

func modelExpireBy(u keyspace.Unit, command string) modelRun {
	return func(m *machine, args [][]byte) (lua.Value, error) {
		ttl, flags, errText := u.ParseExpire(args, command, m.wall)
		if errText != "" {
			return m.fail(errText)
		}
		if list, err := m.findList(args[1]); err != nil {
			return lua.Value{}, err
		} else if list != nil && (ttl != signalTTL || flags != 0) {
			return lua.Value{}, m.needsList(args[1], "stores elements in %.64q", args[1])
		} else if list != nil {
			return list.expire(args[0]), nil
		}
		k, err := m.touch(args[1])
		if err != nil || !k.exists() {
			return lua.Num(0), err
		}
		if flags != 0 {
			if k.remaining() == unknownTTL {
				return lua.Value{}, lua.ErrUnknown
			}
			if !flags.Met(k.ttl, ttl) {
				return lua.Num(0), nil
			}
		}
		k.expire(max(ttl, 0))
		return lua.Num(1), nil
	}
}

// modelPersist gives a key the default TTL, unless it has a longer one: no key
// without an expiry is ever stored. What it replies depends on the TTL.
func modelPersist(m *machine, args [][]byte) (lua.Value, error) {
	k, err := m.touch(args[1])
	switch {
	case err != nil || !k.exists() || k.ttl == redlock.NoTTL:
		return lua.Num(0), err
	case k.remaining() == unknownTTL:
		return lua.Value{}, lua.ErrUnknown
	case k.ttl < m.env.DefaultTTL:
		k.expire(redlock.NoTTL)
	}
	return lua.Num(1), nil
}
