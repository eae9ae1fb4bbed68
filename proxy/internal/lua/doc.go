// Package lua runs scripts as Redis does, Lua 5.1 with KEYS and ARGV, within fixed
// bounds, and on values that need not be known.
//
//	script, err := lua.Compile(text, lua.Globals(library, ""))
//	m := lua.NewMachine(host)
//	m.Start()
//	v, err := m.Run(script, keys, args)
//
// The rules a reader needs:
//
//   - The bounds are constants: of the text, before the parser sees it (that is
//     gopher-lua's, and has none), of nesting, steps, memory and calls. Whatever a
//     script can multiply is counted, by [Machine.Step] or [Machine.Charge].
//   - A script that uses what is not modelled here ends with [ErrRefused], never
//     with a guess. Nothing in it can catch that.
//   - A builtin of the host may return a value of [KindUnknownString] or
//     [KindUnknownNumber]. A run that needs its content ends with [ErrUnknown].
//   - [Symbolic] tells of a simple script what it does whatever its arguments are.
//
// It knows nothing of Redis's commands: redis.call is a builtin of the host.
package lua
