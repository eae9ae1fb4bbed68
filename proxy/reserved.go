package proxy

import (
	"slices"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
	"redlock-proxy/internal/keyname"
)

var errReservedKey = fault.Invalid("ERR keys that begin with '" + keyname.ReservedPrefix + "' belong to this proxy and are reserved; use another prefix")

// namesReservedKey reports whether any key of a command is one of the proxy's own. Every command
// for the masters passes here; only the keys that a script computes are checked later.
func namesReservedKey(args [][]byte) bool {
	if !slices.ContainsFunc(args[1:], keyname.IsReserved) {
		return false
	}
	for key := range descriptor.For(args).KeysIn(args) {
		if keyname.IsReserved(key) {
			return true
		}
	}
	return false
}
