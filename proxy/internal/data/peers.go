package data

import (
	"context"
	"net"
	"time"

	"redlock-proxy/internal/dial"
	"redlock-proxy/proxy/internal/migrate/roster"
)

const (
	peerInterval = 2 * time.Second
	peerPace     = 50 // CLIENT LIST is slow on a server with many clients
)

// nameConnection lets an operator tell proxies from direct clients. It prefers HELLO, which needs
// no permission. A server that rejects both commands is still usable.
// It returns errProxy if a proxy answers.
func nameConnection(c *dial.Conn) error {
	reply, err := query(c, dial.Timeout, "HELLO", "2", "SETNAME", roster.Plain)
	if err == nil && reply.IsError() {
		_, err = query(c, dial.Timeout, "CLIENT", "SETNAME", roster.Plain)
	} else if fields(reply)["server"].Text == roster.ProxyServer {
		return errProxy
	}
	return err
}

func (r *Redis) self() roster.Proxy {
	routing := r.Routing()
	self := roster.Proxy{Quorum: r.cfg.Quorum, Application: r.cfg.Application, Digest: routing.Digest()}
	if routing.Previous != nil {
		self.Previous = routing.InForce().Digest()
	}
	return self
}

// ListPeers is [roster.Proxy.Siblings] for the backend's clients. That includes this one
// once [Redis.WatchPeers] has announced it.
func (r *Redis) ListPeers(ctx context.Context) (serving, silent []roster.Peer, err error) {
	err = withConn(ctx, r.openTracked, func(c *dial.Conn) error {
		list, err := require(c, "CLIENT", "LIST")
		serving, silent = r.self().Siblings(list.Text)
		return err
	})
	return serving, silent, err
}

// HasMatch is [roster.Proxy.HasMatch] for this proxy.
func (r *Redis) HasMatch(peers []roster.Peer) bool { return r.self().HasMatch(peers) }

// FindConflict is [roster.Proxy.FindConflict] for this proxy.
func (r *Redis) FindConflict(peers []roster.Peer) string { return r.self().FindConflict(peers) }

// WatchPeers shows this proxy's routing to the others on the backend, by the name of a
// connection. Until that or ctx ends, it regularly passes the addresses of the application's
// proxies with another routing to differing. That works without the masters.
func (r *Redis) WatchPeers(ctx context.Context, differing func(addresses []string)) error {
	return withConn(ctx, r.openTracked, func(c *dial.Conn) error {
		due := time.Now()
		warned := false
		for ; ctx.Err() == nil; dial.Pause(ctx, peerInterval) {
			self := r.self()
			// Repeating the name keeps the connection from looking idle between rare listings.
			if _, err := require(c, "CLIENT", "SETNAME", self.Name()); err != nil {
				return err
			}
			begun := time.Now()
			if begun.Before(due) {
				continue
			}
			list, err := require(c, "CLIENT", "LIST")
			if err != nil {
				return err
			}
			peers := self.Compare(list.Text)
			differing(peers.Differing)
			if peers.Ambiguous != "" && !warned {
				r.warnOfAmbiguous(peers.Ambiguous)
			}
			due, warned = time.Now().Add(peerPace*time.Since(begun)), peers.Ambiguous != ""
		}
		return ctx.Err()
	})
}

func (r *Redis) warnOfAmbiguous(address string) {
	r.cfg.Logger.Warn("another proxy has different --lock-keys or --data-keys, and only one of the two has --application", "proxy", address,
		"what_to_do", "If both serve one application, a lock can have two holders: run REDLOCK MOVE DATA, restart the proxies with the same "+
			"patterns and name, then run REDLOCK MOVE MASTERS. Otherwise give each application its own name.")
}

// withConn calls use with a new connection, which the end of ctx closes.
func withConn(ctx context.Context, open func(context.Context) (net.Conn, error), use func(*dial.Conn) error) error {
	conn, err := open(ctx)
	if err != nil {
		return err
	}
	disconnect := func() { _ = conn.Close() }
	defer context.AfterFunc(ctx, disconnect)()
	defer disconnect()
	return use(&dial.Conn{Conn: conn})
}
