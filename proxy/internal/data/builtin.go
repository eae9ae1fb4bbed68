package data

import (
	_ "embed" // for builtinCommands
	"encoding/json"
	"fmt"
	"slices"
	"sync"
)

// builtinCommands describes the commands of Redis 8 and Valkey 9, one per line.
// TestBuiltinTable generates it.
//
//go:embed builtin_commands.json
var builtinCommands string

// builtinTable stands in for the table of a backend that forbids COMMAND.
var builtinTable = sync.OnceValue(func() *table {
	var t table
	if err := json.Unmarshal([]byte(builtinCommands), &t); err != nil {
		panic(fmt.Sprintf("builtin_commands.json: %v", err))
	}
	t.linkScripts()
	return &t
})

// KeysOf returns the keys of a standard Redis command, without asking a server. fixed is false
// if the command is unknown, or if the values of its arguments decide which of them are keys.
func KeysOf(args [][]byte) (keys [][]byte, fixed bool) {
	c := builtinTable().find(args)
	if c == nil {
		return nil, false
	}
	movable := slices.ContainsFunc(c.Keys, func(p places) bool { return p.Counted || p.Word != "" })
	return c.keysIn(args), !c.Hidden && !c.Container && !movable
}
