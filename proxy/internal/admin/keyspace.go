package admin

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/wire"
	"redlock-proxy/redlock/masters"
	"redlock-proxy/resp"
)

// KEYS, SCAN, RANDOMKEY and DBSIZE read the masters and show the keys that the client may
// see. Each is a barrier in its connection: a key that was set before is in the list. SCAN
// chooses its own page size; COUNT is only a hint in Redis too.

func listKeys(s *Commands, c *Client, args [][]byte) Later {
	hidden, db := hiddenFrom(c), c.DB
	return fromMasters(c, func(ctx context.Context, dst []byte) ([]byte, error) {
		keys, err := s.cfg.Masters.Keys(ctx, db, masters.KeyFilter{Pattern: args[1]})
		return wire.AppendList(dst, slices.DeleteFunc(keys, hidden)...), err
	})
}

func scanKeys(s *Commands, c *Client, args [][]byte) Later {
	cursor, filter, fault := parseScan(args)
	if fault != "" {
		return failed(fault)
	}
	hidden, db := hiddenFrom(c), c.DB
	return fromMasters(c, func(ctx context.Context, dst []byte) ([]byte, error) {
		keys, next, err := s.cfg.Masters.Scan(ctx, db, cursor, filter)
		dst = resp.AppendBulkString(resp.AppendArray(dst, 2), strconv.FormatUint(next, 10))
		return wire.AppendList(dst, slices.DeleteFunc(keys, hidden)...), err
	})
}

func countKeys(s *Commands, c *Client, _ [][]byte) Later {
	hidden, db := hiddenFrom(c), c.DB
	return fromMasters(c, func(ctx context.Context, dst []byte) ([]byte, error) {
		n, err := s.cfg.Masters.Count(ctx, db, func(key string) bool { return !hidden(key) })
		return resp.AppendInt(dst, n), err
	})
}

func randomKey(s *Commands, c *Client, _ [][]byte) Later {
	hidden, db, proto := hiddenFrom(c), c.DB, c.Proto
	return fromMasters(c, func(ctx context.Context, dst []byte) ([]byte, error) {
		key, found, err := s.cfg.Masters.RandomKey(ctx, db, func(key string) bool { return !hidden(key) })
		if !found {
			return resp.AppendNull(dst, proto), err
		}
		return resp.AppendBulkString(dst, key), err
	})
}

// hiddenFrom tells which keys the client's ACL hides, or other nodes of the cluster list.
func hiddenFrom(c *Client) func(key string) bool {
	r := c.Account.Rights()
	denied := func(key string) bool { return !r.All() && !r.MaySee(key) }
	if c.Cluster == nil {
		return denied
	}
	own := c.Cluster.Map().Own()
	return func(key string) bool { return denied(key) || !own.Has([]byte(key)) }
}

// fromMasters returns the reply that read appends. If read fails, its error replaces that reply.
func fromMasters(c *Client, read func(ctx context.Context, dst []byte) ([]byte, error)) Later {
	cause := c.cause
	return func(ctx context.Context, dst []byte) []byte {
		reply, err := read(ctx, dst)
		switch {
		case errors.Is(err, masters.ErrTooManyKeys):
			return appendFault(dst, cause, fault.New(fault.Limit, "ERR "+err.Error()))
		case err != nil:
			return appendFault(dst, cause, fault.Undecided(err))
		}
		return reply
	}
}

// failed is the reply that something is wrong with the command.
func failed(fault string) Later {
	return func(_ context.Context, dst []byte) []byte { return resp.AppendError(dst, fault) }
}

// parseScan reads SCAN cursor [MATCH pattern] [COUNT count] [TYPE type]. fault
// is the text of an error, Redis's own.
func parseScan(args [][]byte) (cursor uint64, f masters.KeyFilter, fault string) {
	cursor, err := strconv.ParseUint(string(args[1]), 10, 64)
	if err != nil {
		return 0, f, "ERR invalid cursor"
	}
	for opts := args[2:]; len(opts) > 0; opts = opts[2:] {
		switch {
		case len(opts) < 2:
			return 0, f, errSyntax
		case is(opts[0], "count"):
			n, err := strconv.ParseInt(string(opts[1]), 10, 64)
			if err != nil {
				return 0, f, errNotInt
			}
			if n < 1 {
				return 0, f, errSyntax
			}
		case is(opts[0], "match"):
			f.Pattern = opts[1]
		case is(opts[0], "type"):
			f.Type = string(opts[1])
		default:
			return 0, f, errSyntax
		}
	}
	return cursor, f, ""
}
