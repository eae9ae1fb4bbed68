package masters

import (
	"redlock-proxy/redlock/glob"
	"redlock-proxy/redlock/masters/internal/codec"
	"redlock-proxy/redlock/membership"
	"slices"
	"strings"
)

// uniqueKeys returns [redlock.Config.UniqueTokens] for some key patterns. The proxy's own
// leases have random tokens, so they are always included.
func uniqueKeys(patterns []string) func(key []byte) bool {
	if slices.Contains(patterns, "*") {
		return func([]byte) bool { return true }
	}
	return func(key []byte) bool {
		return strings.HasPrefix(codec.Share(key), membership.OwnKeys) ||
			slices.ContainsFunc(patterns, func(p string) bool { return glob.Match(p, key) })
	}
}
