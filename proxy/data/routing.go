package data

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"redlock-proxy/redlock/dial"
)

// Routing is where a proxy sends which keys.
type Routing struct {
	Application string
	LockKeys    []string
	DataKeys    []string
	Address     string // of the backend; it may differ between networks
	RunID       string // of the backend; empty if it is unknown
}

// Routing returns that of this proxy.
func (r *Redis) Routing() Routing {
	return Routing{Application: r.cfg.Application, LockKeys: r.cfg.LockKeys, DataKeys: r.cfg.DataKeys, Address: r.Address(), RunID: r.identity().runID}
}

// Digest is equal for routings that put every key on the same side.
func (p Routing) Digest() string {
	set := func(patterns []string) []string { return slices.Compact(slices.Sorted(slices.Values(patterns))) }
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q", set(p.LockKeys), set(p.DataKeys)))
	return hex.EncodeToString(sum[:8])
}

// SharesBackend reports whether both are known to use one server.
func (p Routing) SharesBackend(other Routing) bool {
	if p.RunID == "" || other.RunID == "" {
		return p.Address == other.Address
	}
	return p.RunID == other.RunID
}

// isLockItself is [Redis.isLockItself] of a proxy with this routing.
func (p Routing) isLockItself() func(key []byte) bool {
	return (&Redis{cfg: Config{LockKeys: p.LockKeys, DataKeys: p.DataKeys}}).isLockItself
}

// WatchPeers shows this proxy's routing to the others on the backend, by the name of a
// connection. Until that or ctx ends, it regularly passes the addresses of the application's
// proxies with another routing to differing. That works without the masters.
func (r *Redis) WatchPeers(ctx context.Context, differing func(addresses []string)) error {
	conn, err := r.openTracked(ctx)
	if err != nil {
		return err
	}
	disconnect := func() { _ = conn.Close() }
	defer context.AfterFunc(ctx, disconnect)()
	defer disconnect()
	c, digest := &dial.Conn{Conn: conn}, r.Routing().Digest()
	prefix := "redlock-proxy:" + url.QueryEscape(r.cfg.Quorum) + ":" + url.QueryEscape(r.cfg.Application) + ":"
	if _, err := require(c, "CLIENT", "SETNAME", prefix+digest); err != nil {
		return err
	}
	for ctx.Err() == nil {
		begun := time.Now()
		list, err := require(c, "CLIENT", "LIST")
		if err != nil {
			return err
		}
		differing(clientsNamed(list.Text, prefix, digest))
		dial.Pause(ctx, max(peerInterval, peerPace*time.Since(begun)))
	}
	return ctx.Err()
}

const (
	peerInterval = 2 * time.Second
	peerPace     = 50 // CLIENT LIST is slow on a server with many clients
)

// DeniedError is the backend's error reply to a command of the proxy's own.
type DeniedError struct{ Command, Reply string }

func (e *DeniedError) Error() string { return e.Command + ": " + e.Reply }

func require(c *dial.Conn, args ...string) (dial.Reply, error) {
	reply, err := query(c, dial.Timeout, args...)
	if err == nil && reply.IsError() {
		err = &DeniedError{Command: strings.Join(args[:2], " "), Reply: reply.Text}
	}
	return reply, err
}

// clientsNamed returns the addresses in a CLIENT LIST whose name has the prefix, but not this rest.
func clientsNamed(list, prefix, except string) (addresses []string) {
	field := func(line, name string) string {
		_, rest, _ := strings.Cut(line, " "+name+"=")
		value, _, _ := strings.Cut(rest, " ")
		return value
	}
	for line := range strings.Lines(list) {
		if rest, ok := strings.CutPrefix(field(line, "name"), prefix); ok && rest != except {
			addresses = append(addresses, field(line, "addr"))
		}
	}
	return addresses
}
