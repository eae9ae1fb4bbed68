// Package catalog lists the commands that the proxy serves, as COMMAND tells
// clients: names, numbers of arguments, flags, keys. Who serves them is not its
// business; tests hold the table against them, and against a real server.
package catalog

import (
	"cmp"
	"slices"
	"strings"

	"redlock-proxy/internal/descriptor"
)

// Command is what COMMAND says about one command.
type Command struct {
	// Name is in lower case; that of a subcommand is like "client|id".
	Name string
	// Arity is the number of arguments with the name; -n means n or more.
	Arity int
	// Flags are Redis's words, separated by spaces.
	Flags string
	// First, Last and Step tell which arguments are keys, as in Redis: Last -1
	// is the last argument, First 0 means none (or, with the flag movablekeys,
	// that their number is an argument).
	First, Last, Step int
	Group             string
	Since             string // the server version that brought it
	Summary           string
}

var commands, subcommands = listed(false), listed(true)

// shardChannels are the arguments that COMMAND shows as keys, so that Cluster clients route them by slot.
var shardChannels = map[string]descriptor.KeySpec{
	"spublish":     {First: 1, Last: 1, Step: 1},
	"ssubscribe":   {First: 1, Last: -1, Step: 1},
	"sunsubscribe": {First: 1, Last: -1, Step: 1},
}

// listed returns the commands, or the subcommands, that COMMAND shows.
func listed(subs bool) (list []Command) {
	for _, d := range descriptor.All() {
		if d.Doc.Summary != "" && subs == (d.Route == descriptor.Sub) {
			keys := cmp.Or(shardChannels[d.Name], d.Keys)
			list = append(list, Command{d.Name, d.Arity, d.Doc.Flags, keys.First, keys.Last, keys.Step, d.Doc.Group, d.Doc.Since, d.Doc.Summary})
		}
	}
	return list
}

// All lists the commands that are served, sorted by name and without
// subcommands. The slice belongs to the caller.
func All() []Command { return slices.Clone(commands) }

// Subcommands lists those of a command, sorted by name ("client|id"). The
// slice belongs to the caller.
func Subcommands(command string) []Command {
	var subs []Command
	for _, s := range subcommands {
		if strings.HasPrefix(s.Name, command+"|") {
			subs = append(subs, s)
		}
	}
	return subs
}

// Lookup finds a command by its name in any case, or a subcommand by a
// name like "client|id".
func Lookup(name string) (Command, bool) {
	name = strings.ToLower(name)
	table := commands
	if strings.Contains(name, "|") {
		table = subcommands
	}
	i, found := slices.BinarySearchFunc(table, name, func(c Command, name string) int { return strings.Compare(c.Name, name) })
	if !found {
		return Command{}, false
	}
	return table[i], true
}

// ArityError is the text of Redis's error if args, the command's name
// included, are too few or too many for the command or for the subcommand in
// args[1]. It is empty if they are not, or if the command is unknown.
func ArityError(args [][]byte) string {
	switch d := descriptor.For(args); {
	case d.Doc.Summary == "" || Fits(d.Arity, len(args)):
		return ""
	case d.Name == "exec": // it discards the transaction
		return "EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command"
	default:
		return WrongArity(d.Name)
	}
}

// Fits reports whether a command of that arity may have n arguments.
func Fits(arity, n int) bool { return n == arity || arity < 0 && n >= -arity }

// WrongArity is the text of Redis's error for a command with too few or too many
// arguments.
func WrongArity(name string) string {
	return "ERR wrong number of arguments for '" + name + "' command"
}
