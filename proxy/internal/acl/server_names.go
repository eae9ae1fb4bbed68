package acl

import (
	_ "embed" // for serverCommands
	"slices"
	"strings"
	"sync"
)

// serverCommands is the union of COMMAND LIST on Redis 7.0, Redis 8.8 and
// Valkey 9.1, plus the commands that Redis 7.0 removed.
//
//go:embed server_commands.txt
var serverCommands string

// serverCategories are the categories added by Redis 8 and the bundled modules.
const serverCategories = "@array @bloom @cms @cuckoo @json @search @tdigest @timeseries @topk @vectorset"

var serverNames = sync.OnceValue(func() []string { return strings.Fields(serverCommands + serverCategories) })

// knownToServers reports whether a server's ACL SAVE can write this command or
// @category. Module commands have a dot in their name. Other names stay errors,
// because a mistyped "-flushall" would leave the command allowed.
func knownToServers(name string) bool {
	return strings.Contains(strings.Trim(name, "."), ".") || slices.Contains(serverNames(), name)
}

// allowFirstArgument applies a rule like +select|0, and reports whether it is one.
func (r *Rights) allowFirstArgument(rule string) bool {
	command, argument, _ := strings.Cut(rule, "|")
	if argument == "" || !knownToServers(command) {
		return false
	}
	if r.firstArguments == nil {
		r.firstArguments = map[string][]string{}
	}
	r.firstArguments[command] = append(r.firstArguments[command], argument)
	return true
}

// mayRunWith reports whether a first-argument rule allows a command.
func (r *Rights) mayRunWith(name string, args [][]byte) bool {
	return len(args) > 1 && slices.ContainsFunc(r.firstArguments[name], func(allowed string) bool {
		return strings.EqualFold(allowed, string(args[1]))
	})
}
