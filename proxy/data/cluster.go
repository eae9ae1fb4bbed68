package data

import (
	"bytes"
	"fmt"
	"strings"
)

// The backend may be a Redis Cluster with one shard. Clients must not learn that, or they would
// connect to it and lock there.

const errRedirected = "ERR redlock-proxy: the data backend is a cluster, and this key is on another node; use a single primary"

func isRedirect(reply []byte) bool {
	return bytes.HasPrefix(reply, []byte("-MOVED ")) || bytes.HasPrefix(reply, []byte("-ASK "))
}

// InCluster reports whether the backend runs in cluster mode.
func (r *Redis) InCluster() bool { return r.identity().cluster }

// HideCluster rewrites a reply to INFO or CONFIG GET as a standalone server would give it.
func HideCluster(reply []byte) []byte {
	head, body, _ := strings.Cut(string(reply), "\r\n")
	if head[0] != '$' && head[0] != '=' || body == "" {
		return bytes.Replace(reply, []byte("\ncluster-enabled\r\n$3\r\nyes"), []byte("\ncluster-enabled\r\n$2\r\nno"), 1)
	}
	body = strings.NewReplacer("_mode:cluster\r", "_mode:standalone\r", "\ncluster_enabled:1", "\ncluster_enabled:0").Replace(body)
	return fmt.Appendf(nil, "%c%d\r\n%s", head[0], len(body)-len("\r\n"), body)
}
