package admin

import (
	"bytes"
	"slices"

	"redlock-proxy/internal/descriptor"
	"redlock-proxy/internal/fault"
)

// Clients probe the server when they connect, and continue if it refuses. Such a refusal is an
// ordinary answer, so it has the cause [fault.None].

// IsProbe reports whether some library sends this command when it connects, and ignores an error.
func (c *Client) IsProbe(args [][]byte) bool {
	switch descriptor.For(args).Name {
	case "client|maint_notifications", "client|setinfo", "client|id", "info":
		return true
	case "cluster|slots", "cluster|shards", "cluster|nodes", "cluster|info":
		return c.Cluster == nil
	case "pubsub|shardnumsub": // Redisson
		return c.Cluster != nil
	case "config|get": // StackExchange.Redis
		return len(args) == 3 && slices.Contains([]string{"timeout", "databases", "replica-read-only", "slave-read-only"}, string(args[2]))
	case "get", "subscribe": // StackExchange.Redis
		return len(args) == 2 && bytes.HasPrefix(args[1], []byte("__Booksleeve_"))
	case "hello": // Predis 3.0.0 omits the user, and then falls back to AUTH
		return len(args) == 6 && is(args[2], "auth") && isExactly(args[4:], "setname", "predis")
	}
	return isExactly(args, "waitaof", "0", "0", "0") || isExactly(args, "sentinel", "masters") // Redisson and StackExchange.Redis
}

func isExactly(args [][]byte, words ...string) bool { return slices.EqualFunc(args, words, is) }

// appendError appends an error, which counts as the client's mistake unless the command is a probe.
func (c *Client) appendError(dst []byte, args [][]byte, text string) []byte {
	cause := fault.Client
	if c.IsProbe(args) {
		cause = fault.None
	}
	return appendFault(dst, c.cause, fault.New(cause, text))
}
