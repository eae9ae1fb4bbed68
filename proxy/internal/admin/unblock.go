package admin

import (
	"redlock-proxy/redlock/keyspace"
	"redlock-proxy/resp"
)

// SetBlocked marks the client as blocked in a command such as BLPOP; nil clears the mark.
// CLIENT UNBLOCK calls unblock, which reports whether it ended the wait. Any goroutine
// may call SetBlocked.
func (c *Client) SetBlocked(unblock func(withError bool) bool) {
	if unblock == nil {
		c.unblock.Store(nil)
		return
	}
	c.unblock.Store(&unblock)
}

// clientUnblock answers CLIENT UNBLOCK id [TIMEOUT|ERROR].
func clientUnblock(s *Commands, _ *Client, args [][]byte, dst []byte) []byte {
	withError := len(args) == 4 && is(args[3], "error")
	id, ok := keyspace.ParseInt(args[2])
	switch {
	case len(args) > 4:
		return resp.AppendError(dst, wrongSubcommand(args))
	case len(args) == 4 && !withError && !is(args[3], "timeout"):
		return resp.AppendError(dst, "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
	case !ok:
		return resp.AppendError(dst, keyspace.NotInteger)
	}
	if target := s.cfg.Clients.find(id); target != nil {
		if unblock := target.unblock.Load(); unblock != nil && (*unblock)(withError) {
			return resp.AppendInt(dst, 1)
		}
	}
	return resp.AppendInt(dst, 0)
}
