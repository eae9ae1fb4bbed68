package commands

import (
	"strings"

	"redlock-proxy/internal/catalog"
	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/lua"
)

// The names of fields in the tables that stand for replies.
var (
	fieldOK  = []byte("ok")
	fieldErr = []byte("err")
)

// scriptGlobals are the globals that scripts see.
var scriptGlobals = redisGlobals()

func redisGlobals() *lua.Table {
	redis := lua.Tab(redisLibrary())
	return lua.Globals(map[string]lua.Value{
		"redis":    redis,
		"server":   redis, // Valkey's name for it
		"cjson":    lua.Tab(lua.JSONLibrary()),
		"cmsgpack": lua.Tab(lua.MessagePackLibrary()),
		"struct":   lua.Tab(lua.StructLibrary()),
	}, "")
}

func redisLibrary() *lua.Table {
	fields := map[string]lua.Value{
		"call":               onMachine(redisCall),
		"pcall":              onMachine(redisPcall),
		"error_reply":        onText(redisErrorReply),
		"status_reply":       onText((*machine).status),
		"sha1hex":            onMachine(redisSHA1Hex),
		"log":                checked(redisLog),
		"setresp":            checked(redisSetResp),
		"set_repl":           checked(redisSetRepl),
		"replicate_commands": onMachine(redisTrue),
		"breakpoint":         onMachine(redisFalse),
		"debug":              checked(redisDebug),
		"REDIS_VERSION":      lua.Str([]byte("8.4.0")), // as in INFO
		"REDIS_VERSION_NUM":  lua.Num(0x08_04_00),
	}
	for name, n := range map[string]float64{
		"LOG_DEBUG": 0, "LOG_VERBOSE": 1, "LOG_NOTICE": 2, "LOG_WARNING": 3,
		"REPL_NONE": 0, "REPL_AOF": 1, "REPL_SLAVE": 2, "REPL_REPLICA": 2, "REPL_ALL": 3,
	} {
		fields[name] = lua.Num(n)
	}
	return lua.Library(fields, "redis.", "acl_check_cmd register_function SERVER_VERSION SERVER_VERSION_NUM")
}

// onMachine makes a builtin of what needs the model, or the client.
func onMachine(f func(m *machine, args []lua.Value) (lua.Value, error)) lua.Value {
	return lua.Builtin(func(m *lua.Machine, args []lua.Value) (lua.Value, error) { return f(m.Host.(*machine), args) })
}

// checked makes a builtin of what returns nothing, or the text of an error.
func checked(f func(m *machine, args []lua.Value) (errText string, err error)) lua.Value {
	return lua.Procedure(func(l *lua.Machine, args []lua.Value) error {
		m := l.Host.(*machine)
		errText, err := f(m, args)
		if errText != "" {
			_, err = m.fail(errText)
		}
		return err
	})
}

// redisCall runs a command; an error of the command is an error of the script.
func redisCall(m *machine, args []lua.Value) (lua.Value, error) {
	m.raising = !m.Catches()
	v, err := m.command(args)
	m.raising = false
	return v, err
}

// redisPcall returns the error of a command instead, as a table.
func redisPcall(m *machine, args []lua.Value) (lua.Value, error) {
	v, err := m.command(args)
	if err == lua.ErrThrown {
		return m.Thrown, nil
	}
	return v, err
}

// command runs one command on the model.
func (m *machine) command(args []lua.Value) (lua.Value, error) {
	if len(args) == 0 {
		return m.fail("ERR Please specify at least one argument for this redis lib call")
	}
	m.words = m.words[:0]
	for i := range args {
		word, ok := args[i].Argument()
		switch {
		case ok:
			m.words = append(m.words, word)
		case args[i].Unknown():
			return lua.Value{}, m.Needs(&args[i])
		default:
			return m.fail("ERR Lua redis lib command arguments must be strings or integers")
		}
	}
	if err := m.Charge(32 * len(args)); err != nil {
		return lua.Value{}, err
	}
	name := m.words[0]
	c := m.commandOf(name)
	switch {
	case c.run == nil, !m.raising && m.env.backendLacks(name):
		return lua.Value{}, m.unknown()
	case !catalog.Fits(c.arity, len(args)):
		return m.fail("ERR Wrong number of args calling Redis command from script")
	case m.forbids() != "":
		return m.fail(m.forbids())
	case c.write && m.readOnly:
		return m.fail("ERR Write commands are not allowed from read-only scripts.")
	case m.env.Unfetched != nil && m.env.Unfetched(m.words):
		m.unfetched = true // the run goes on, to find the other keys
	}
	return c.run(m, m.words)
}

// forbids tells why the client may not run the command in m.words.
func (m *machine) forbids() (errText string) {
	if m.env.Forbids == nil {
		return ""
	}
	return m.env.Forbids(m.words)
}

// fail raises the error of a command, which is a table.
func (m *machine) fail(text string) (lua.Value, error) { return m.failWith(fault.Client, []byte(text)) }

func (m *machine) failWith(cause fault.Cause, text []byte) (lua.Value, error) {
	m.failed = commandError{cause, text}
	if err := m.Make(len(text)); err != nil {
		return lua.Value{}, err
	}
	t, err := m.wrapped(fieldErr, lua.Str(text))
	if err != nil {
		return lua.Value{}, err
	}
	return lua.Value{}, m.Throw(t)
}

// status is a simple string, such as OK.
func (m *machine) status(text []byte) (lua.Value, error) { return m.wrapped(fieldOK, lua.Str(text)) }

// null is what Lua sees of a null.
func (m *machine) null() lua.Value {
	if m.resp3 {
		return lua.Value{}
	}
	return lua.Bool(false)
}

// onText makes a builtin of what takes exactly one string.
func onText(f func(m *machine, text []byte) (lua.Value, error)) lua.Value {
	return onMachine(func(m *machine, args []lua.Value) (lua.Value, error) {
		if len(args) == 1 && args[0].Unknown() {
			return lua.Value{}, m.Needs(&args[0])
		}
		if len(args) != 1 || args[0].Kind != lua.KindString {
			return m.wrapped(fieldErr, lua.Str([]byte("ERR wrong number or type of arguments")))
		}
		return f(m, args[0].Str)
	})
}

func redisErrorReply(m *machine, text []byte) (lua.Value, error) {
	if err := m.Make(len(text) + 4); err != nil {
		return lua.Value{}, err
	}
	return m.wrapped(fieldErr, lua.Str(errorText(text)))
}

// errorText is the text of an error reply: what is no code and a message is a
// message of the code ERR.
func errorText(b []byte) []byte {
	text := strings.Trim(strings.TrimPrefix(string(b), "-"), "\r\n")
	if code, message, ok := strings.Cut(text, " "); ok {
		return []byte(code + " " + strings.Trim(message, "\r\n"))
	}
	return []byte("ERR " + text)
}

func redisSHA1Hex(m *machine, args []lua.Value) (lua.Value, error) {
	if len(args) != 1 {
		return m.fail("ERR wrong number of arguments")
	}
	if args[0].Unknown() {
		return lua.Value{}, m.Needs(&args[0])
	}
	text, _ := args[0].Text()
	if err := m.Step(1 + len(text)/64); err != nil {
		return lua.Value{}, err
	}
	return lua.Str([]byte(descriptor.SHA(text))), m.Charge(descriptor.SHALength)
}

// redisLog takes part in what a script may call, and logs nothing: what clients
// write into logs is theirs to decide, and it may hold tokens.
func redisLog(m *machine, args []lua.Value) (errText string, err error) {
	if len(args) < 2 {
		return "ERR redis.log() requires two arguments or more.", nil
	}
	level, ok, err := m.NumberOf(&args[0])
	switch {
	case err != nil:
		return "", err
	case !ok:
		return "ERR First argument must be a number (log level).", nil
	case level < 0 || level > 3:
		return "ERR Invalid debug level.", nil
	}
	return "", nil
}

func redisSetResp(m *machine, args []lua.Value) (errText string, err error) {
	if len(args) != 1 {
		return "ERR redis.setresp() requires one argument.", nil
	}
	version, _, err := m.NumberOf(&args[0])
	switch {
	case err != nil:
		return "", err
	case version != 2 && version != 3:
		return "ERR RESP version must be 2 or 3.", nil
	}
	m.resp3 = version == 3
	return "", nil
}

func redisSetRepl(m *machine, args []lua.Value) (errText string, err error) {
	if len(args) != 1 {
		return "ERR redis.set_repl() requires two arguments.", nil
	}
	flags, _, err := m.NumberOf(&args[0])
	if err == nil && (flags < 0 || flags > 3) {
		return "ERR Invalid replication flags. Please use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.", nil
	}
	return "", err
}

func redisDebug(*machine, []lua.Value) (errText string, err error) { return "", nil }

func redisTrue(*machine, []lua.Value) (lua.Value, error) { return lua.Bool(true), nil }

func redisFalse(*machine, []lua.Value) (lua.Value, error) { return lua.Bool(false), nil }

// refusedText is the reply for a script that is outside what is modelled; the
// reason completes "this script …".
func refusedText(reason string) string {
	return fault.ScriptRefused + reason + "; nothing was changed"
}
