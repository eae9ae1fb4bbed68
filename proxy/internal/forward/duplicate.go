package forward

import (
	"redlock-proxy/internal/fault"
	"redlock-proxy/proxy/internal/commands"
	"redlock-proxy/proxy/internal/data"
	"redlock-proxy/proxy/internal/migrate/moving"
	"redlock-proxy/resp"
)

// During a move without CARRY, a late grant can put a lock on both sides. A command on that copy
// could tell its client that it holds the lock, as a reentrant acquire or a GET of the token does.
// Unless the proxy knows which copy is late, it serves only commands that confirm neither holder.

var errOnBothSides = fault.New(fault.Migration, "ERR redlock-proxy: locks are moving, and this lock exists on both the masters and the data backend, so its holder is unknown; "+
	"retry after one copy has expired, or stop the lock's clients and DEL the key through a proxy")

// chooseCopy returns the side that serves a command whose locks are on the target, and at least one of
// them on the source too. Both sides' lookup connections must be watching the locks.
func (c *Conn) chooseCopy(args [][]byte, target, source data.Side) (data.Side, *fault.Error) {
	if deletesOneKey(args) && !c.transactional(args) {
		_, err := c.askSource(source, "DEL", string(args[1]))
		return target, err
	}
	if moving.IsClean(c.term.Phase) {
		return target, nil
	}
	cmd, errText := c.parse(args)
	if errText != "" || len(cmd.Swaps) != 1 {
		return data.Own, errOnBothSides
	}
	switch swap := &cmd.Swaps[0]; {
	case cmd.Kind == commands.KindAcquire && !isScriptCall(args) && !swap.Shows: // either copy denies it
		return target, nil
	case cmd.Kind == commands.KindRelease && swap.HasToken:
		value, err := c.askSource(source, "GET", string(swap.Key))
		if value == string(resp.AppendBulk(nil, swap.Token)) {
			return source, nil
		}
		return target, err
	}
	return data.Own, errOnBothSides
}

// askSource runs a command on the source's lookup connection, and returns the encoded reply.
func (c *Conn) askSource(source data.Side, command ...string) (string, *fault.Error) {
	conn := c.lookup(source).Load()
	if source == data.Data {
		c.via(conn)
	}
	replies, err := conn.Ask(command)
	if err != nil {
		return "", c.lookupError(source, err)
	}
	return replies[0], nil
}
