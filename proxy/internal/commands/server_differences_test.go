package commands

import (
	"slices"
	"strings"

	"redlock-proxy/internal/testenv/oracle"
)

// processorExpressions have a result that Redis leaves to the processor. The proxy returns
// that of x86-64 everywhere, so they are compared only with a server on x86-64.
var processorExpressions = []string{
	// The sign of a new NaN.
	"tostring(0/0)", "struct.pack('fffd', 1e300, 0/0,", "cmsgpack.pack(0/0)",
	// A number that does not fit into the C integer to which it is converted.
	"struct.pack('LLLLL', 0/0,", "cmsgpack.pack(2^62, 2^63,", "cjson.encode({[2^40] = 1})", "cjson.encode({[1/0] = 1})",
}

// scriptDiffersOn reports whether a server is known to run a script unlike the proxy.
func scriptDiffersOn(server oracle.Server, script string) bool {
	switch script {
	case `error('a\nb')`:
		return !server.HasOurWording() // Redis 8.6 and 8.8 leave the line feed in the reply
	case `return os`:
		return server.Valkey || !server.Before(7, 4) // it offers os.clock
	}
	return !server.X86 && slices.ContainsFunc(processorExpressions, func(e string) bool { return strings.Contains(script, e) })
}

// convertsLengthDifferently recognizes a call of struct.unpack in which the option c0 takes
// a negative or huge number for a length. The result of that conversion depends on the processor.
func convertsLengthDifferently(server oracle.Server, script, ours, theirs string) bool {
	const tooShort = "data string too short"
	takesLength := strings.Contains(script, "struct.unpack(") && strings.Contains(script, "c0")
	return !server.X86 && takesLength && strings.Contains(ours, tooShort) != strings.Contains(theirs, tooShort)
}

// checksExpiryFirst recognizes an invalid expiry of GETEX on a key without a string.
// Valkey 9 rejects the expiry, whereas Redis looks at the key first.
func checksExpiryFirst(c *comparison) bool {
	holdsNoString := c.ours.value == "(none)" || c.ours.value == "(list)"
	return c.server.Valkey && c.name() == "getex" && len(c.args) == 4 && holdsNoString &&
		strings.HasPrefix(c.real.reply, "-ERR ") && c.sameState()
}
