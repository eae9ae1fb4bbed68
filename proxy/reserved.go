package proxy

import (
	"bytes"
	"slices"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/exec"
	"redlock-proxy/resp/commands"
	"redlock-proxy/resp/keyspace"
)

var errReservedKey = fault.Invalid("ERR keys that begin with '" + exec.ReservedPrefix + "' belong to this proxy and are reserved; use another prefix")

// namesReservedKey reports whether any key of a command is one of the proxy's own. Every command
// for the masters passes here; only the keys that a script computes are checked later.
func namesReservedKey(args [][]byte) bool {
	if !slices.ContainsFunc(args[1:], isReserved) {
		return false
	}
	a := commands.AccessOf(args)
	for i := a.First; 0 < i && i <= min(a.Last, len(args)-1); i += a.Step {
		if isReserved(args[i]) {
			return true
		}
	}
	return slices.ContainsFunc(keyspace.SourcesOf(args), isReserved)
}

func isReserved(key []byte) bool { return bytes.HasPrefix(key, []byte(exec.ReservedPrefix)) }
