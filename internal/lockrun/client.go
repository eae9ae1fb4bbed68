//go:build linux || darwin

package lockrun

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"redlock-proxy/redlock/dial"
)

// client sends commands to one proxy, and moves on to the next one after an error. It is not safe
// for concurrent use.
type client struct {
	proxies []dial.Addr
	db      int
	name    string // of its connections, which REDLOCK LOCKS shows

	current int
	conn    *dial.Conn
}

// replyError is an error reply.
type replyError string

func (e replyError) Error() string { return string(e) }

// do sends one command. After an error other than a reply, the command may have run.
func (c *client) do(ctx context.Context, timeout time.Duration, command ...string) (dial.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	reply, err := c.exchange(ctx, command)
	if err == nil {
		return reply, nil
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("no reply within %v", timeout.Round(time.Millisecond))
	}
	err = fmt.Errorf("%s: %w", c.proxies[c.current].Address, err)
	c.close()
	c.current = (c.current + 1) % len(c.proxies)
	return dial.Reply{}, err
}

func (c *client) exchange(ctx context.Context, command []string) (dial.Reply, error) {
	addr, fresh := &c.proxies[c.current], c.conn == nil
	if fresh {
		raw, err := dial.Open(ctx, addr)
		if err != nil {
			return dial.Reply{}, err
		}
		c.conn = &dial.Conn{Conn: raw}
	}
	conn := c.conn
	if err := conn.SetDeadline(time.Time{}); err != nil {
		return dial.Reply{}, err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if fresh {
		if err := c.login(addr); err != nil {
			return dial.Reply{}, err
		}
	}
	replies, err := conn.Do(command)
	switch {
	case err != nil:
		return dial.Reply{}, err
	case replies[0].IsError():
		return dial.Reply{}, replyError(replies[0].Text)
	}
	return replies[0], nil
}

func (c *client) login(addr *dial.Addr) error {
	err := c.conn.Login(addr, c.db)
	if refusal, ok := errors.AsType[*dial.Refusal](err); ok {
		return replyError(refusal.Reply)
	} else if err != nil {
		return err
	}
	_, err = c.conn.Do([]string{"CLIENT", "SETNAME", c.name}) // the user may lack the permission
	return err
}

func (c *client) close() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

// isRefusal reports whether repeating the command cannot help.
func isRefusal(err error) bool {
	reply, ok := errors.AsType[replyError](err)
	if !ok {
		return false
	}
	switch text := string(reply); dial.ErrorCode(text) {
	case "NOAUTH", "WRONGPASS", "NOPERM", "DENIED", "WRONGTYPE":
		return true
	case "ERR":
		return !strings.Contains(text, "migrating") && !strings.Contains(text, "max number of clients")
	}
	return false
}
