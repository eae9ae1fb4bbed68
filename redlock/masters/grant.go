package masters

import (
	_ "embed"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"redlock-proxy/redlock"
	"redlock-proxy/redlock/glob"
	"redlock-proxy/redlock/membership"
)

//go:embed grant.lua
var grantHelpers string

// companionKey is where a master stores the [tag] of a lock.
func companionKey(quorum, key string) string { return membership.OwnKey(quorum, "g:"+key) }

// helpersMarker is a line of a script after which it needs its helpers. Lua allocates every
// function on every run, so a fast path returns before that line.
const helpersMarker = "-- #include helpers\n"

// withGrants completes a script that uses the helpers in grant.lua, and possibly more.
func withGrants(quorum, script string, more ...string) string {
	if !strings.Contains(script, helpersMarker) {
		script = helpersMarker + script
	}
	return "local own, companion = " + luaString(membership.OwnKey(quorum, "")) + ", " + luaString(companionKey(quorum, "")) + "\n" +
		"local call, try = redis.call, redis.pcall\n" +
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

// tag is what a master stores beside a lock's token.
type tag struct {
	id    redlock.GrantID
	fence int64 // the fencing token, 0 for none
}

// parseTag reads the value of a companion key. A missing or invalid part is 0.
func parseTag(s string) (t tag) {
	id, fence, fenced := strings.Cut(s, " ")
	if n, err := strconv.ParseUint(id, 10, 64); err == nil {
		t.id = redlock.GrantID(n)
	}
	if fenced {
		t.fence, _ = strconv.ParseInt(fence, 10, 64)
	}
	return t
}

func (t tag) String() string {
	id := strconv.FormatUint(uint64(t.id), 10)
	if t.fence == 0 {
		return id
	}
	return id + " " + strconv.FormatInt(t.fence, 10)
}

// uniqueKeys returns [redlock.Config.UniqueTokens] for some key patterns. The proxy's own
// leases have random tokens, so they are always included.
func uniqueKeys(patterns []string) func(key []byte) bool {
	if slices.Contains(patterns, "*") {
		return func([]byte) bool { return true }
	}
	return func(key []byte) bool {
		return strings.HasPrefix(share(key), membership.OwnKeys) ||
			slices.ContainsFunc(patterns, func(p string) bool { return glob.Match(p, key) })
	}
}
