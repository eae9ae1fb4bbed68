package codec

import (
	_ "embed"
	"fmt"
	"redlock-proxy/redlock"
	"redlock-proxy/redlock/membership"
	"strings"
)

//go:embed grant.lua
var grantHelpers string

// helpersMarker is a line of a script after which it needs its helpers. Lua allocates every
// function on every run, so a fast path returns before that line.
const helpersMarker = "-- #include helpers\n"

// WithGrants completes a script that uses the helpers in grant.lua, and possibly more.
func WithGrants(quorum, script string, more ...string) string {
	if !strings.Contains(script, helpersMarker) {
		script = helpersMarker + script
	}
	return "local own, companion = " + luaString(membership.OwnKey(quorum, "")) + ", " + luaString(CompanionKey(quorum, "")) + "\n" +
		fmt.Sprintf("local call, try, padding, large = redis.call, redis.pcall, %d, %d\n", redlock.Padding, redlock.LargeValue) +
		strings.Replace(script, helpersMarker, grantHelpers+strings.Join(more, ""), 1)
}

// luaString returns a Lua literal for arbitrary bytes.
func luaString(s string) string {
	literal := []byte{'"'}
	for _, c := range []byte(s) {
		literal = fmt.Appendf(literal, `\%03d`, c)
	}
	return string(append(literal, '"'))
}

//go:embed fence.lua
var fenceScript string

// FenceScript issues and reads fencing tokens. It needs [WithGrants].
var FenceScript = fmt.Sprintf("local queueLength, lag = %d, %d\n", FenceQueueLength, FenceLag) + fenceScript
