package admin

import (
	"context"

	"redlock-proxy/internal/fault"
	"redlock-proxy/resp"
)

// flush answers FLUSHDB and FLUSHALL [ASYNC|SYNC], with which test suites begin. They free
// the locks of every client, so they must be enabled. The membership records stay.
func flush(s *Commands, c *Client, args [][]byte) Later {
	if len(args) > 2 || len(args) == 2 && !is(args[1], "async") && !is(args[1], "sync") {
		return failed(errSyntax)
	}
	databases, may, all := []int{c.DB}, c.Account.Rights().MayDelete, is(args[0], "flushall")
	cause := c.cause
	return func(ctx context.Context, dst []byte) []byte {
		var err error
		if all {
			databases, err = s.cfg.Masters.AllDatabases(ctx)
		}
		for _, db := range databases {
			if err == nil {
				err = s.cfg.Flush(ctx, db, may)
			}
		}
		if err != nil {
			return appendFault(dst, cause, fault.Undecided(err))
		}
		return resp.AppendStatus(dst, "OK")
	}
}
