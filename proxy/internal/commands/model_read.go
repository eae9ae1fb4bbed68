package commands

import (
	"bytes"
	"strconv"

	"redlock-proxy/internal/catalog"
	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/lua"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/resp"
)

// modelCommand is a command that scripts may call. args begin with its name.
type modelCommand struct {
	arity int // with the name; -n means n or more
	write bool
	run   modelRun
}

// modelRun runs a command on the model.
type modelRun func(m *machine, args [][]byte) (lua.Value, error)

// modelCommands is only read.
var modelCommands = descriptor.Bind(newModelCommand, map[string]modelRun{
	"get":         modelGet,
	"keys":        modelKeys,
	"getrange":    modelGetRange,
	"substr":      modelGetRange,
	"strlen":      modelStrlen,
	"digest":      modelDigest,
	"exists":      modelExists,
	"touch":       modelExists,
	"mget":        modelMget,
	"ttl":         modelTTLIn(keyspace.Seconds),
	"pttl":        modelTTLIn(keyspace.Millis),
	"expiretime":  modelTTLIn(keyspace.SecondsAt),
	"pexpiretime": modelTTLIn(keyspace.MillisAt),
	"type":        modelType,
	"select":      modelSelect,
	"time":        modelTime,
	"echo":        modelEcho,
	"ping":        modelPing,

	"set":       modelSetAs("set"),
	"setnx":     modelSetNX,
	"setex":     modelSetAs("setex"),
	"psetex":    modelSetAs("psetex"),
	"mset":      modelMset,
	"msetnx":    modelMsetNX,
	"del":       modelDel,
	"unlink":    modelDel,
	"getset":    modelSetAs("getset"),
	"getex":     modelGetEx,
	"getdel":    modelGetDel,
	"delex":     modelDelex,
	"delifeq":   modelDelIfEq,
	"expire":    modelExpireBy(keyspace.Seconds, "expire"),
	"pexpire":   modelExpireBy(keyspace.Millis, "pexpire"),
	"expireat":  modelExpireBy(keyspace.SecondsAt, "expireat"),
	"pexpireat": modelExpireBy(keyspace.MillisAt, "pexpireat"),
	"persist":   modelPersist,
	"lpush":     modelPush,
	"rpush":     modelPush,
	"publish":   modelPublish,
	"spublish":  modelShardPublish,
})

func newModelCommand(d *descriptor.Descriptor, run modelRun) modelCommand {
	return modelCommand{d.Arity, d.In("write") || d.In("pubsub"), run}
}

// modelCommandOf finds a command by its name in any case; run is nil if
// scripts may not use it here.
func modelCommandOf(name []byte) modelCommand {
	var buf [maxName]byte
	return modelCommands[string(resp.Fold(buf[:], name))]
}

// read is what GET returns.
func (m *machine) read(k *modelKey) (lua.Value, error) {
	switch k.kind {
	case redlock.Absent:
		return m.null(), nil
	case redlock.WrongType:
		return m.failWith(fault.Client, wrongTypeText)
	}
	return k.value, nil
}

func modelGet(m *machine, args [][]byte) (lua.Value, error) {
	first := len(m.model.keys) == 0
	k, err := m.touch(args[1])
	if err != nil {
		return lua.Value{}, err
	}
	m.model.needsString = m.model.needsString || first && m.raising
	return m.read(k)
}

// content is the string at a key, empty if there is none.
func (m *machine) content(key []byte) ([]byte, error) {
	k, err := m.touch(key)
	if err != nil {
		return nil, err
	}
	v, err := m.read(k)
	if err == nil && v.Kind == lua.KindUnknownString {
		err = lua.ErrUnknown
	}
	return v.Str, err
}

func modelStrlen(m *machine, args [][]byte) (lua.Value, error) {
	b, err := m.content(args[1])
	return lua.Num(float64(len(b))), err
}

func modelGetRange(m *machine, args [][]byte) (lua.Value, error) {
	first, ok := keyspace.ParseInt(args[2])
	last, ok2 := keyspace.ParseInt(args[3])
	if !ok || !ok2 {
		return m.fail(keyspace.NotInteger)
	}
	b, err := m.content(args[1])
	return lua.Str(keyspace.Substring(b, first, last)), err
}

func modelExists(m *machine, args [][]byte) (lua.Value, error) {
	count := 0.0
	for _, key := range args[1:] {
		k, err := m.touch(key)
		if err != nil {
			return lua.Value{}, err
		}
		if k.exists() {
			count++
		}
	}
	return lua.Num(count), m.Step(len(args))
}

func modelMget(m *machine, args [][]byte) (lua.Value, error) {
	return m.array(len(args)-1, len(args), func(i int) (lua.Value, error) {
		k, err := m.touch(args[1+i])
		if err != nil || k.kind != redlock.Text {
			return m.null(), err
		}
		return k.value, nil
	})
}

// modelTTLIn is TTL and its like: when a key ends, from now on or as Unix time.
func modelTTLIn(u keyspace.Unit) modelRun {
	return func(m *machine, args [][]byte) (lua.Value, error) {
		k, err := m.touch(args[1])
		if err != nil || !k.exists() {
			return lua.Num(-2), err
		}
		ms := k.remaining()
		if ms == unknownTTL {
			return lua.Value{Kind: lua.KindUnknownNumber}, nil
		}
		return lua.Num(float64(u.Report(ms, m.wall))), nil
	}
}

// modelType needs to know more than a table tells of a key that is no string.
func modelType(m *machine, args [][]byte) (lua.Value, error) {
	k, err := m.touch(args[1])
	switch {
	case err != nil:
		return lua.Value{}, err
	case k.kind == redlock.Absent:
		return m.status([]byte("none"))
	case k.kind == redlock.Text:
		return m.status([]byte("string"))
	case !k.known:
		return lua.Value{}, lua.ErrUnknown
	}
	return lua.Value{}, m.Refuse("calls TYPE on a non-string key")
}

// databases is how many there are to SELECT.
const databases = 16

func modelSelect(m *machine, args [][]byte) (lua.Value, error) {
	n, ok := keyspace.ParseInt(args[1])
	switch {
	case !ok:
		return m.fail(keyspace.NotInteger)
	case n < 0 || n >= databases:
		return m.fail("ERR DB index is out of range")
	}
	m.model.db = int(n)
	return m.status(okText)
}

// modelTime is the time at which the script began, as in Redis.
func modelTime(m *machine, _ [][]byte) (lua.Value, error) {
	us := m.wall().UnixMicro()
	parts := [...]int64{us / 1e6, us % 1e6}
	return m.array(len(parts), 0, func(i int) (lua.Value, error) { return lua.Str(strconv.AppendInt(nil, parts[i], 10)), nil })
}

func modelEcho(_ *machine, args [][]byte) (lua.Value, error) { return lua.Str(args[1]), nil }

func modelPing(m *machine, args [][]byte) (lua.Value, error) {
	switch len(args) {
	case 1:
		return m.status([]byte("PONG"))
	case 2:
		return lua.Str(args[1]), nil
	}
	return m.fail(catalog.WrongArity("ping"))
}

// Texts of frequent replies. They are never modified.
var (
	okText        = []byte("OK")
	wrongTypeText = []byte(keyspace.WrongType)
)

// sameText is whether a key holds exactly b. An unknown value does not, but b
// becomes a candidate.
func (m *machine) sameText(k *modelKey, b []byte) (bool, error) {
	if k.value.Kind == lua.KindUnknownString {
		return m.model.same(int(k.value.Num), b)
	}
	return bytes.Equal(k.value.Str, b), m.Step(lua.StepsOf(len(b)))
}
