package pubsub

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"redlock-proxy/internal/dial"
)

// conns are what a link has of its master: a connection that publishes, and one that
// subscribes. When either is lost so is the other.
type conns struct {
	speaker, listener dial.Conn

	ctx    context.Context // ends when they are lost; its cause says why
	cancel context.CancelCauseFunc
}

// connect connects to a master, until ctx ends.
func (l *link) connect(ctx context.Context) (*conns, error) {
	c := new(conns)
	c.ctx, c.cancel = context.WithCancelCause(ctx)
	for _, r := range []*dial.Conn{&c.speaker, &c.listener} {
		var err error
		if r.Conn, err = l.dial(ctx); err != nil {
			c.cancel(err)
			return nil, err
		}
		context.AfterFunc(c.ctx, func() { _ = r.Close() })
	}
	l.conns.Store(c)
	return c, nil
}

// ExpectServer reconnects to the master with an index if its messages go to a server with another run_id.
func (b *Bus) ExpectServer(master int, runID string) {
	if c := b.links[master].conns.Load(); c != nil && (isOther(c.speaker.Conn, runID) || isOther(c.listener.Conn, runID)) {
		c.lose("its address now leads to another server")
	}
}

type identified struct {
	net.Conn
	info string // the reply to INFO server
}

func isOther(conn net.Conn, runID string) bool {
	c, ok := conn.(identified)
	return ok && !strings.Contains(c.info, runID)
}

// enter connects and logs in.
func enter(ctx context.Context, addr *dial.Addr) (net.Conn, error) {
	conn, err := dial.Open(ctx, addr)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	var info []dial.Reply
	c := dial.Conn{Conn: conn}
	if err = c.Login(addr, 0); err == nil {
		info, err = c.Do([]string{"INFO", "server"})
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return identified{conn, info[0].Text}, conn.SetDeadline(time.Time{})
}

// lose closes the connections, for the first reason given.
func (c *conns) lose(why string) { c.cancel(errors.New(why)) }
