package data

import (
	"bytes"
	"fmt"
	"strings"

	"redlock-proxy/internal/fault"
)

// The backend may be a Redis Cluster with one shard. Clients must not learn that, or they would
// connect to it and lock there.

var errRedirected = fault.New(fault.Backend, "ERR redlock-proxy: the data backend is a cluster, and this key is on another node; use a single primary")

func isRedirect(reply []byte) bool {
	return bytes.HasPrefix(reply, []byte("-MOVED ")) || bytes.HasPrefix(reply, []byte("-ASK "))
}

// recordRedirect counts errRedirected for the client that gets the next reply.
func (c *Conn) recordRedirect() {
	next := c.due()
	if r, ok := next.client.(fault.Recorder); ok && next.to != nil {
		r.Record(errRedirected)
	}
}

// InCluster reports whether the backend runs in cluster mode.
func (r *Redis) InCluster() bool { return r.identity().cluster }

// HideCluster rewrites a reply to INFO or CONFIG GET as a standalone server would give it.
func HideCluster(reply []byte) []byte { return replaceMode(reply, clustered, standalone) }

// ShowCluster rewrites a reply to INFO or CONFIG GET as a node of a cluster would give it.
func ShowCluster(reply []byte) []byte { return replaceMode(reply, standalone, clustered) }

// mode is how a kind of server appears in those replies.
type mode struct{ name, enabled, setting string }

var (
	standalone = mode{"_mode:standalone\r", "\ncluster_enabled:0", "\ncluster-enabled\r\n$2\r\nno"}
	clustered  = mode{"_mode:cluster\r", "\ncluster_enabled:1", "\ncluster-enabled\r\n$3\r\nyes"}
)

func replaceMode(reply []byte, from, to mode) []byte {
	head, body, _ := strings.Cut(string(reply), "\r\n")
	if head[0] != '$' && head[0] != '=' || body == "" {
		return bytes.Replace(reply, []byte(from.setting), []byte(to.setting), 1)
	}
	body = strings.NewReplacer(from.name, to.name, from.enabled, to.enabled).Replace(body)
	return fmt.Appendf(nil, "%c%d\r\n%s", head[0], len(body)-len("\r\n"), body)
}
